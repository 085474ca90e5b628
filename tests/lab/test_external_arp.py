"""A trace names the flow that keeps ARP from an external address exactly if a real request gets no reply.

Only Kube-OVN's ovn-northd has that flow: select it with OVN_PREFIX. With another, every request is answered.
"""

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.lab.cluster import Lab

pytestmark = [pytest.mark.lab, pytest.mark.taped]
OPTIONS = ("bcast_arp_nd_req_flood", "bcast_arp_req_flood")
CONNECTIONS = {
    "203.0.113.1 203.0.113.10 icmp": "203.0.113.10",
    "default/web-0 203.0.113.1 icmp": "203.0.113.10",
    "10.17.0.5 203.0.113.1 icmp": "203.0.113.254",
    "192.168.100.1 default/underlay icmp": "192.168.100.10",
    "default/underlay 192.168.100.1 icmp": "192.168.100.10",
}


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("line", CONNECTIONS)
@pytest.mark.parametrize("floods", ["false", "true"])
def test_real_requests(lab_cluster: Lab, session: Cluster, floods: str, line: str) -> None:
    lab, address = lab_cluster, CONNECTIONS[line]
    lab.nbctl("--wait=hv", "set", "NB_Global", ".", *(f"options:{name}={floods}" for name in OPTIONS))
    try:
        lab.run_outside("ip", "neigh", "flush", "to", address)
        lab.run_outside("ping", "-c1", "-W1", address, check=False)
        # A gratuitous ARP makes an entry only STALE.
        is_resolved = "REACHABLE" in lab.run_outside("ip", "neigh", "show", address).stdout
        [result] = follow_connections(session, [parse_line(line)], None)
    finally:
        lab.nbctl("--wait=hv", "remove", "NB_Global", ".", "options", *OPTIONS)
    assert all(each.key != "arp_not_flooded" for each in result.diagnosis.findings) == is_resolved
