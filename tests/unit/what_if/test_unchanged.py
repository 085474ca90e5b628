"""Every object of every saved cluster, applied unchanged, changes nothing."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.what_if.trial import kube_ovn_release, prepare_change
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.model.facts.manifests import manifest_of
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.writers.manifests import ObjectManifest, read_manifests
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from tests.support.folders import ROOT
from tests.support.recordings import FOLDER
from tests.support.replay.memory_copy import MemoryCopy

SAVED = sorted(path for folder in ("ko_tui", "tests") for path in (ROOT / folder).rglob("*.kosnap"))
NETWORK_KINDS = ("Service", "SwitchLBRule", "Subnet", "Vpc", "Vlan", "Vip", "IPPool", "OvnEip", "OvnFip")


def objects_of(cluster: Cluster, kinds: tuple[str, ...]) -> Iterator[tuple[str, KubeObject]]:
    for kind in kinds:
        yield from ((kind, item) for item in read_or((), cluster.objects, KINDS[kind].resource))


@pytest.mark.parametrize("path", SAVED, ids=lambda path: path.name)
def test_the_output_of_kubectl_get_changes_nothing(path: Path) -> None:
    with closing(open_session(SessionOptions(snapshot=str(path)))) as cluster:
        items = [
            manifest_of(kind, item) | {"endpoints": item.endpoints, "ports": item.ports}
            for kind, item in objects_of(cluster, tuple(KINDS.keys() - {"VirtualMachine"}))
        ]
        manifests = read_manifests(json.dumps({"kind": "List", "items": items}), path.name, "default")
        northbound = cluster.source.database("nb")  # type: ignore[attr-defined]
        copy = MemoryCopy(cluster, northbound)
        applied = prepare_change(cluster, copy, manifests)()
    assert len(manifests) > 20
    assert (applied.objects, applied.refused, applied.findings) == ({}, [], [])
    assert copy.database("nb") is northbound


def test_the_controller_would_write_the_same_rows_again() -> None:
    """A new label or annotation makes it write an object again. This includes Services of host-network pods."""
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "real-v1.16.2.kosnap")))) as cluster:
        northbound = cluster.source.database("nb")  # type: ignore[attr-defined]
        written = {}
        for kind, item in objects_of(cluster, NETWORK_KINDS):
            transaction = NorthboundTransaction(northbound, kube_ovn_release(cluster))
            WRITERS[kind].put(cluster, replace(ObjectManifest.of(kind, item), old=item), transaction)
            written[KINDS[kind].resource.plural, item.key] = transaction.operations
    assert ("services", "kube-system/ovn-nb") in written
    assert {key: operations for key, operations in written.items() if operations} == {}
