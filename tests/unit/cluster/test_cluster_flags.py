"""Lines for a shell ask the cluster that the session asks, whatever is current there."""

from __future__ import annotations

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.command_line.queries import QUERIES


@pytest.mark.parametrize(
    ("options", "line", "aimed"),
    [
        (SessionOptions(), "kubectl get nodes", "kubectl get nodes"),
        (SessionOptions(context="prod"), "kubectl get nodes", "kubectl --context prod get nodes"),
        (
            SessionOptions(kubeconfig="/a b", as_user="me", as_groups=("x", "y")),
            "kubectl exec p -- ls",
            "kubectl --kubeconfig '/a b' --as me --as-group x --as-group y exec p -- ls",
        ),
        (SessionOptions(demo=True), "ko-tui status --json", "ko-tui --demo status --json"),
        (SessionOptions(snapshot="a.kosnap"), "ko-tui status", "ko-tui --snapshot a.kosnap status"),
        (SessionOptions(context="prod"), "# a remark", "# a remark"),
        (SessionOptions(context="prod"), "ovn-trace x", "ovn-trace x"),
    ],
)
def test_lines(options: SessionOptions, line: str, aimed: str) -> None:
    assert options.add_cluster_flags(line) == aimed


def test_commands_that_a_sentence_names() -> None:
    said = "kubectl logs -n a b may say why; kubectl ko fails, ko-tui is read-only. ko-tui --allow-write nb restore"
    assert SessionOptions().add_cluster_flags_to_advice(said) == said
    assert SessionOptions(context="prod").add_cluster_flags_to_advice(said) == (
        "kubectl --context prod logs -n a b may say why; kubectl ko fails, ko-tui is read-only. "
        "ko-tui --context prod --allow-write nb restore"
    )


def test_every_command_is_recognized_in_a_sentence() -> None:
    for name in QUERIES:
        sentence = SessionOptions(demo=True).add_cluster_flags_to_advice(f"Run ko-tui {name}.")
        assert sentence == f"Run ko-tui --demo {name}."
