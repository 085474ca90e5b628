"""Faults in the VIPs of the lab's TCP load balancer."""

import contextlib
from collections.abc import Iterator

from tests.support.lab.cluster import Lab

LOAD_BALANCER = "cluster-tcp-loadbalancer"
EMPTY_VIP = "10.96.0.102:80"  # of svc/default/empty
_ROW = ("Load_Balancer", LOAD_BALANCER)


@contextlib.contextmanager
def vip_without_backends(lab: Lab) -> Iterator[None]:
    """Give svc/default/empty a VIP, so that OVN drops its packets. Kube-OVN removes a VIP without backends."""
    lab.nbctl("--wait=hv", "set", *_ROW, f'vips:"{EMPTY_VIP}"=""')
    try:
        yield
    finally:
        lab.nbctl("--wait=hv", "remove", *_ROW, "vips", f'"{EMPTY_VIP}"')
