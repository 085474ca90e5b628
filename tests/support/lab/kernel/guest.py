"""``python -m tests.support.lab.kernel.guest``: run the lab inside the virtual machine, and publish its kubeconfig."""

import shutil
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.support.lab import leaders
from tests.support.lab.cluster import Lab
from tests.support.lab.kernel import API_PORT, GUEST_ADDRESS
from tests.support.lab.places import script
from tests.support.lab.running import RunningLab

_SHARED = Path("/mnt")
_SET_UP = f"""
    modprobe -a virtio_net tun veth bridge openvswitch vport-geneve vport-vxlan
    ip addr add {GUEST_ADDRESS}/24 dev eth0
    ip link set eth0 up
    sysctl -qw net.ipv4.conf.eth0.route_localnet=1
    iptables -t nat -A PREROUTING -i eth0 -p tcp --dport {API_PORT} -j DNAT --to-destination 127.0.0.1
"""


class KernelOvn(Lab):
    """The lab's OVN cluster with the kernel datapath."""

    has_kernel_datapath = True
    election_timer_ms = 10_000  # an emulated processor is often late


class GuestLab(RunningLab):
    """The lab in the guest. Its API also runs shell commands for the host."""

    def _ovn(self, directory: Path | None) -> Lab:
        return KernelOvn(directory)

    def _cluster_faults(self) -> dict[str, Callable[..., Any]]:
        return {**super()._cluster_faults(), "shell": self._shell_for_host}

    def _shell_for_host(self, place: str, command: str) -> tuple[int, str, str]:
        result = self.shell(place, command)
        return result.returncode, result.stdout, result.stderr


def main() -> None:
    script(_SET_UP)
    leaders.EVERY = 4.0  # each check costs the guest a tenth of a second
    with GuestLab(Path("/dev/shm/lab"), port=API_PORT) as lab:
        shutil.copy(lab.kubeconfig, _SHARED / "partial")
        (_SHARED / "partial").rename(_SHARED / "kubeconfig")
        signal.pause()


if __name__ == "__main__":
    main()
