"""Packets that a real NAT gateway routes back into its VPC: it has a route for the Service range by eth0."""

import pytest

from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES

SNAPSHOT = str(FIXTURES / "clusters/dual-stack-gateways.kosnap")
WITH_SNAT, WITH_FLOATING_IP = "ko-tui-test-f6f68c/vpc0", "ko-tui-test-f6f68c/vpc1"
GATEWAY = "kube-system/vpc-nat-gw-gw1-0"
DNS = "svc/kube-system/kube-dns udp 53"


@pytest.mark.parametrize(
    ("line", "verdict", "key"),
    [
        (f"{WITH_SNAT} {DNS}", Effect.STOPS, "not_balanced"),
        (f"{WITH_FLOATING_IP} {DNS}", Effect.STOPS, "not_balanced"),
        (f"{GATEWAY} {DNS}", Effect.STOPS, "not_balanced"),
        (f"{WITH_SNAT} 10.96.9.9 udp 53", Effect.MAY_STOP, "gateway_sends_back"),
        (f"{WITH_FLOATING_IP} 10.96.9.9 udp 53", Effect.MAY_STOP, "gateway_sends_back"),
    ],
)
def test_an_address_of_the_service_range_is_not_sent_out(line: str, verdict: Effect, key: str) -> None:
    diagnosis = trace_request(ChangedCluster(SNAPSHOT).session, parse_line(line)).diagnosis
    assert (diagnosis.verdict, diagnosis.deciding.key) == (verdict, key)


def test_another_pod_as_the_next_hop_may_translate_a_cluster_ip() -> None:
    cluster = ChangedCluster(SNAPSHOT)
    cluster.edit_object("Pod", GATEWAY, lambda fields: fields["metadata"].update(labels={}))
    diagnosis = trace_request(cluster.session, parse_line(f"{WITH_SNAT} {DNS}")).diagnosis
    assert (diagnosis.verdict, diagnosis.deciding.key) == (Effect.MAY_STOP, "cluster_ip_at_pod")


def test_all_pods_of_the_vpc_get_the_same_note_on_dns() -> None:
    checks = {row.key: row.check for row in Pods().run(ChangedCluster(SNAPSHOT).session).pods}
    assert checks[WITH_SNAT]
    assert checks[WITH_FLOATING_IP] == checks[GATEWAY] == checks[WITH_SNAT]
