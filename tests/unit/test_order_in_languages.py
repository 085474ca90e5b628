"""Results have the same order in every language."""

from collections.abc import Callable

import pytest

from ko_tui.backend.commands.pod_states.cells import PodCells
from ko_tui.backend.commands.pods import query as pods
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.explain.changes.row_facts import RowFact, summarize
from ko_tui.texts.i18n import LANGUAGES, english, set_language, tr
from tests.support.changed_model import changed_model
from tests.support.faults_for_tests import AnyFault


def directions() -> tuple[str, str]:
    """Return two texts that sort one way in English and the other way in Chinese."""
    return tr("ingress"), tr("egress")


def in_each_language(read: Callable[[], list[str]]) -> list[list[str]]:
    results = []
    for language in LANGUAGES:
        set_language(language)
        results.append([english(text) for text in read()])
    return results


def test_the_parts_of_a_change() -> None:
    def parts() -> list[str]:
        balance = {RowFact("allows", direction, "TCP 80"): 1 for direction in directions()}
        return [change.about for change in summarize(balance)]

    assert in_each_language(parts) == [["egress", "ingress"]] * len(LANGUAGES)


def test_pods_with_problems(monkeypatch: pytest.MonkeyPatch) -> None:
    def port_states(*_: object, **__: object) -> dict[str, PodCells]:
        titles = zip(("default/client", "default/server"), directions(), strict=True)
        return {pod: PodCells(Finding(AnyFault("broken"), Severity.CRITICAL, title)) for pod, title in titles}

    monkeypatch.setattr(pods.PodSurvey, "read_all", lambda *_: None)
    monkeypatch.setattr(pods.PodSurvey, "cells", port_states)
    cluster = changed_model()
    names = in_each_language(lambda: [row.name for row in pods.Pods(problems=True).run(cluster).pods])
    assert names == [["server", "client"]] * len(LANGUAGES)
