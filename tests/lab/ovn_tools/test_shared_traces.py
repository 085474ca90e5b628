"""Shared traces against the traces of all pods, after random rules that name single pods."""

import os
from random import Random

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.paths.reach import replicas
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.addresses import parse_network
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES

STATES = int(os.environ.get("STATES", "4"))
TARGETS = ("svc/kube-system/kube-dns udp 53", "10.30.0.254 icmp", "default/in-mtu tcp 80")
RULES = (
    "acl-add basic from-lport {priority} 'ip4.src == {ip}' drop",
    "acl-add basic from-lport {priority} 'udp && ip4.src == {network}' drop",
    """acl-add basic to-lport {priority} 'ip4 && outport == "{port}"' drop""",
    "acl-add ovn-default to-lport {priority} 'ip4.src == $s{priority}' drop "
    "-- create Address_Set name=s{priority} addresses={ip}",
    "pg-add g{priority} {port} -- acl-add g{priority} from-lport {priority} 'inport == @g{priority} && tcp' reject",
    "lr-policy-add ovn-cluster {priority} 'ip4.dst == {ip}' drop",
    "lr-policy-add ovn-cluster {priority} 'ip4.src == {ip}' reroute 10.30.0.99",
    "--may-exist lr-route-add ovn-cluster {ip} discard",
    "lsp-set-port-security {port} '{mac} 10.30.0.99'",
    "lsp-set-addresses {port} '{mac} 10.30.0.98'",
    "lsp-set-enabled {port} disabled",
)


def results(
    cluster: Cluster, pods: list[Endpoint], targets: tuple[str, ...] = TARGETS
) -> dict[tuple[str, str], tuple[bool | None, str]]:
    found = {}
    with cluster.question():
        tracer = Reachability(cluster, reasons=False, endpoints=cluster.inventory().endpoints)
        for target in targets:
            request = parse_line(f"{pods[0].key} {target}")
            destination = find_destination(cluster, request.destination, "")
            for source, reach in tracer.results(request, tracer.roster.mask(pods), destination):
                found[source.key, target] = reach.works, reach.key
    return found


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("seed", range(STATES))
def test_a_shared_trace_has_the_result_of_each_pod(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = ChangedCluster(str(FIXTURES / "features/fields.kosnap"))
    pods = [
        end for end in cluster.session.inventory().endpoints if end.switch == "basic" and end.kind == "pod"
    ]
    random = Random(seed)
    rules = (
        RULES[(seed * 3 + index) % len(RULES)].format(
            priority=32000 + index,
            ip=pod.ips[0],
            network=parse_network(f"{pod.ips[0]}/31"),
            port=pod.lsp,
            mac=pod.mac,
        )
        for index, pod in enumerate(random.sample(pods, 3))
    )
    cluster.nbctl("-- " + " -- ".join(rules))
    traces = []
    trace = DestinationTracer.trace
    monkeypatch.setattr(DestinationTracer, "trace", lambda *arguments: traces.append(1) or trace(*arguments))
    shared = results(cluster.session, pods)
    assert len(traces) < len(shared)
    monkeypatch.setattr(replicas, "MIN_PODS", len(pods) + 1)
    assert shared == results(cluster.session, pods)


def test_a_pod_that_reaches_itself_stands_for_no_other() -> None:
    cluster = ChangedCluster(str(FIXTURES / "features/fields.kosnap"))
    pods = [
        end for end in cluster.session.inventory().endpoints if end.switch == "basic" and end.kind == "pod"
    ]
    cluster.nbctl("acl-add basic to-lport 32000 tcp drop")
    found = results(cluster.session, pods, tuple(f"{pod.key} tcp 80" for pod in pods[:4]))
    reached = {(source, target.split()[0]) for (source, target), (works, _) in found.items() if works}
    assert reached == {(pod.key, pod.key) for pod in pods[:4]}
