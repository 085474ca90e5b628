"""Advice loses only the sentences that name the command which has just run."""

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.commands.ko.diagnose.query import Diagnose
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.advice import without_commands
from ko_tui.texts.i18n import Phrase, set_cluster_flags, tr


@pytest.mark.parametrize(
    ("advice", "command", "expected"),
    [
        ("Read the log. Check it: ko-tui --context 'a b' --demo status", "status", "Read the log."),
        ("See ko-tui status and the log. Then retry.", "status", "Then retry."),
        ("To query all: ko-tui status --all-nodes", "status", None),
        ("Check it: ko-tui diagnose node n1", "diagnose", None),
        ("Check it: ko-tui why default/web.1", "why default/web", None),
        ("Check it: ko-tui why default/web a:80", "why default/web", None),
        ("Trace the reply with --reply.", "--reply", ""),
        ("Send packets: ko-tui follow --probe a b", "--probe", None),
    ],
)
def test_sentences(advice: str, command: str, expected: str | None) -> None:
    assert without_commands(advice, [command]) == (advice if expected is None else expected)


def test_it_holds_in_each_language_and_with_the_flags_of_the_cluster() -> None:
    advice = tr(
        "kube-ovn-controller has not handled the pod yet. Read its log. Check that it is running: ko-tui status"
    )
    set_cluster_flags(SessionOptions(demo=True).add_cluster_flags)
    shown = without_commands(tr(advice), ["status"])
    assert isinstance(shown, Phrase)
    assert shown.endswith("log.") and shown.in_language("zh").endswith("日志。")


def test_a_query_knows_its_words() -> None:
    assert Diagnose("node", "n1").own_commands(None) == ["diagnose node n1"]
    assert TraceQuery(("a", "b"), reply=True).own_commands(None) == ["trace a b", "ovn-trace a b", "--reply"]
