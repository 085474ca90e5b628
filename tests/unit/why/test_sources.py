"""``why DESTINATION PORT``, as a program calls it."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.why.query import Why
from tests.support.saved import open_model


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    session = open_model()
    yield session
    session.close()


def cancelled() -> Cancel:
    cancel = Cancel()
    cancel.cancel()
    return cancel


def test_a_cancelled_check_is_unknown(model: Cluster) -> None:
    assert Why("default/server", ("icmp",)).run(model, cancelled()).ok is None


def test_there_is_one_finding_for_each_reason(model: Cluster) -> None:
    findings = Why("prod/api-6b9f7", ("tcp", "80")).run(model).findings
    assert [finding.facts for finding in findings if finding.key == "other_vpc"] == [{"sources": 2}]
