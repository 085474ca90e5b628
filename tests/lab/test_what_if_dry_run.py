"""The dry run of what-if against a real API server: it agrees with kubectl, and saves nothing."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing

import pytest
import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import SERVICES
from ko_tui.backend.commands.what_if.plan import as_applied
from ko_tui.backend.commands.what_if.validation import ObjectRefusedError, dry_run
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.network.writers.manifests import read_manifests
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.prerequisites import needs_controller
from tests.support.recordings import FOLDER, load_cases

pytestmark = [pytest.mark.lab, needs_controller]
WITHOUT_RECORD = """
{apiVersion: v1, kind: Service, metadata: {name: ovn-nb, namespace: kube-system},
 spec: {ports: [{name: ovn-nb, port: 6651}]}}
"""
"""kubectl did not create this Service, so it keeps the old port, which has the same name."""


@pytest.fixture(scope="module")
def lab() -> Iterator[ControllerLab]:
    with ControllerLab(datapath=False) as running:
        yield running


def is_accepted(session: Cluster, item: object) -> bool:
    (manifest,) = read_manifests(json.dumps(item), "case", "default")
    try:
        dry_run(session, as_applied(session, manifest))
    except ObjectRefusedError:
        return False
    return True


def test_the_dry_run_agrees_with_kubectl(lab: ControllerLab) -> None:
    cases = [
        case for name in ("services", "services-new") for case in load_cases(FOLDER / f"cases/{name}.yaml")
    ]
    items = [item for case in cases if case.verb == "apply" and not case.setup for item in case.manifests]
    items = [item for item in items if item["kind"] in WRITERS and item["metadata"]["namespace"] != "nowhere"]
    items.append(yaml.safe_load(WITHOUT_RECORD))
    with closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig)))) as session:
        before = session.source.list(SERVICES).items
        ours = [is_accepted(session, item) for item in items]
        assert session.source.list(SERVICES).items == before
    words = ("apply", "--dry-run=server", "-f", "-")
    kubectl = [lab.kubectl(*words, stdin=json.dumps(item)).returncode == 0 for item in items]
    assert [item for item, first, second in zip(items, ours, kubectl, strict=True) if first != second] == []
    assert ours.count(True) > 30 and not ours[-1]
