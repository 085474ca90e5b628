"""``when`` for a Service that kube-ovn-controller has not written yet."""

from __future__ import annotations

from contextlib import closing
from typing import Any

from ko_tui.backend.access.kinds.services import EndpointSlice
from ko_tui.backend.commands.when.query import When
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.ovn.ovsdb.file import DEMO
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster

LABEL = "kubernetes.io/service-name"


def test_its_history_begins_with_its_creation() -> None:
    cluster = ChangedCluster(str(DEMO))
    created = int(cluster_now(cluster.session)) - 120

    def copy_service(item: dict[str, Any]) -> None:
        item["metadata"].update(name="late", creationTimestamp=utc_time(created))
        item["spec"].update(clusterIP="10.96.0.222", clusterIPs=["10.96.0.222"])

    def copy_slice(item: dict[str, Any]) -> None:
        item["metadata"].update(name=f"late-{item['metadata']['name']}", labels={LABEL: "late"})

    with closing(cluster.session) as session:
        cluster.edit_object("Service", "default/web", copy_service)
        for item in session.source.list(EndpointSlice.resource, namespace="default").items:
            if item.labels.get(LABEL) == "web":
                cluster.edit_object("EndpointSlice", item.key, copy_slice)
        (state,) = When(("default/client", "svc/default/late", "tcp", "80")).run(session).history.states
    assert (state.time, state.works) == (created, None)
    assert [(cause.object.path, cause.existence) for cause in state.causes] == [("default/late", 1)]
    assert "kube-ovn-controller" in state.text
