"""The lab with Open vSwitch's kernel datapath.

The cluster and its API run in a virtual machine with Debian's kernel (``guest``). ko-tui and the tests stay on this
machine (``host``), since the guest is emulated and about fifteen times slower.

``make lab KERNEL=1`` needs root and no KVM, and starts in about two minutes. An exec takes 0.4 s, so some checks can
time out.
"""

GUEST_ADDRESS = "192.0.2.2"  # on a link that exists only in the network namespace of QEMU
API_PORT = 6443
