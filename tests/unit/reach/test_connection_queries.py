"""The queries reach, check and what-if, as a program calls them: with texts in place of files, and with ``cancel``."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.reach.query import ReachQuery
from ko_tui.backend.commands.what_if.query import WhatIf
from ko_tui.errors import UsageError
from tests.support.saved import open_model

REFUSED = "{kind: NetworkPolicy, metadata: {name: a}, spec: {podSelector: {}, policyTypes: [Both]}}"


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    session = open_model()
    yield session
    session.close()


def cancelled() -> Cancel:
    cancel = Cancel()
    cancel.cancel()
    return cancel


def test_a_cancelled_reach_is_unknown(model: Cluster) -> None:
    assert ReachQuery(("default/server", "icmp")).run(model, cancelled()).ok is None


def test_reach_has_one_finding_for_each_reason(model: Cluster) -> None:
    result = ReachQuery(("prod/api-6b9f7", "tcp", "80"), sources="~^vpc2/").run(model)
    assert [(finding.key, finding.facts) for finding in result.findings] == [("other_vpc", {"sources": 2})]


def test_what_if_takes_its_manifests_as_text(model: Cluster) -> None:
    result = WhatIf(manifests=REFUSED, json=True).run(model)
    assert len(result.refused) == 1
    assert result.exit_status == 2


def test_what_if_takes_exactly_one_change(model: Cluster) -> None:
    with pytest.raises(UsageError):
        WhatIf(manifests=REFUSED, nbctl="nbctl show").run(model)
