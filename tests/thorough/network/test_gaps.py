"""Faults at which one command gave a tick while another did not."""

from typing import Any

from ko_tui.backend.access.source import ENDPOINT_SLICES, ForbiddenError
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.network.services.backends import slices_of
from tests.support.changed_rows import ChangedCluster
from tests.support.sources import reach_from


def test_refused_node_gives_no_tick(cluster: ChangedCluster) -> None:
    def refuse(_: str) -> str:
        raise ForbiddenError("denied")

    cluster.edit_output("kube-ovn-worker2", "ovs-", refuse)
    words = ("default/web-1", "tcp", "8080")
    assert TraceQuery(("default/server", *words)).run(cluster.session).ok is None
    assert reach_from(cluster.session, "default/server", *words).works is None
    assert Pods("~^default/web-1$").run(cluster.session).ok is None


def test_refused_drop_counters_give_no_tick(cluster: ChangedCluster) -> None:
    def refuse(_: str) -> str:
        raise ForbiddenError("denied")

    cluster.edit_output("kube-ovn-worker2", "dump-flows", refuse)
    assert Pods("~^default/web-1$").run(cluster.session).ok is None


def test_pod_without_its_subnet_gets_no_tick(cluster: ChangedCluster) -> None:
    cluster.delete_object("Subnet", "dhcp-net")
    (row,) = Pods("~^default/dhcp-pod$").run(cluster.session).pods
    assert row.check == "object.reference"


def test_trace_names_backends_that_are_no_longer_ready(cluster: ChangedCluster) -> None:
    def make_unready(fields: dict[str, Any]) -> None:
        for backend in fields["endpoints"]:
            backend["conditions"] = {"ready": False}

    for item in slices_of(cluster.session.objects(ENDPOINT_SLICES), "web"):
        cluster.edit_object("EndpointSlice", item.key, make_unready)
    trace = TraceQuery(("default/client", "svc/default/web", "tcp", "80")).run(cluster.session)
    assert "drift.service" in [finding.key for finding in trace.findings]
