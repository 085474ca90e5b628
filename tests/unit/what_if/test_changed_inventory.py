"""The inventory of a copied cluster has the changed pods."""

from __future__ import annotations

from contextlib import closing
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.copied_source import CopiedSource
from ko_tui.backend.access.source import PODS
from tests.support.changed_model import changed_model


def test_the_pages_of_a_list_have_the_changes() -> None:
    saved: Any = changed_model().source
    pod = saved.get(PODS, "default", "web-1")
    annotations = pod.annotations | {"ovn.kubernetes.io/security_groups": "sg1"}
    changed = replace(pod, metadata=replace(pod.metadata, annotations=annotations))
    source: Any = CopiedSource(saved.uncached, {}, {(PODS, pod.key): changed, (PODS, "default/web-0"): None})
    with closing(Cluster(source)) as cluster:
        groups = {endpoint.key: endpoint.security_groups for endpoint in cluster.inventory().endpoints}
    assert groups[pod.key] == ("sg1",)
    assert "default/web-0" not in groups
