"""One connection from socket to socket: through the kernels of pods and nodes, OVN, OpenFlow and the tunnels.

May import ``paths`` and the layers below it.
"""
