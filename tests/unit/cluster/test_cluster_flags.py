"""Lines for a shell ask the cluster that the session asks, whatever is current there."""

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.snapshot.saved_lists import LIST_COMMANDS
from ko_tui.command_list import QUERIES
from ko_tui.screens.frame.prompt.advice import screen_advice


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
        (SessionOptions(demo=True), "kubectl delete pod a", "kubectl --context LIVE_CLUSTER delete pod a"),
        (
            SessionOptions(kubeconfig="k", context="prod", central_context="hub"),
            "ko-tui --context other --allow-write cleanup",
            "ko-tui --kubeconfig k --context other --allow-write cleanup",
        ),
        (
            SessionOptions(context="prod", as_user="me"),
            "ko-tui --context prod --allow-write nb restore --resume",
            "ko-tui --context prod --as me --allow-write nb restore --resume",
        ),
        (
            SessionOptions(context="prod", central_context="hub"),
            "kubectl logs ovn-central-0; kubectl get nodes",
            "kubectl --context hub logs ovn-central-0; kubectl --context prod get nodes",
        ),
        (SessionOptions(context="prod"), "# a remark", "# a remark"),
        (SessionOptions(context="prod"), "ovn-trace x", "ovn-trace x"),
    ],
)
def test_lines(options: SessionOptions, line: str, aimed: str) -> None:
    assert options.add_cluster_flags(line) == aimed == options.add_cluster_flags(aimed)


def test_commands_that_a_sentence_names() -> None:
    said = "kubectl logs -n a b may say why; kubectl ko fails, ko-tui is read-only. ko-tui --allow-write nb restore"
    assert SessionOptions().add_cluster_flags(said) == said
    assert SessionOptions(context="prod").add_cluster_flags(said) == (
        "kubectl --context prod logs -n a b may say why; kubectl ko fails, ko-tui is read-only. "
        "ko-tui --context prod --allow-write nb restore"
    )


def test_every_command_is_recognized_in_a_sentence() -> None:
    for name in QUERIES:
        sentence = SessionOptions(context="prod").add_cluster_flags(f"Run ko-tui {name}.")
        assert sentence == f"Run ko-tui --context prod {name}."


@pytest.mark.parametrize(
    "command",
    [
        "--allow-write nbctl set Logical_Switch_Port a enabled=true",
        "follow a b",
        "log all",
        "nbctl meter-list",
        "snapshot save FILE",
        "tcpdump a",
        "trace a 10.0.0.1 tcp 80 --probe",
        "vsctl node show",
    ],
)
def test_advice_on_a_snapshot_that_needs_a_live_cluster(command: str) -> None:
    options = SessionOptions(snapshot="a.kosnap", history=("b.kosnap",))
    live = f"Run ko-tui --context LIVE_CLUSTER {command}."
    assert options.add_cluster_flags(f"Run ko-tui {command}.") == live
    assert screen_advice(live, options) == live


@pytest.mark.parametrize(
    "command",
    ["trace a b. Then add --probe", "nbctl", "sbctl show", *(f"nbctl {name}" for name in LIST_COMMANDS)],
)
def test_advice_that_runs_on_a_snapshot(command: str) -> None:
    options = SessionOptions(demo=True)
    assert options.add_cluster_flags(f"Run ko-tui {command}.") == f"Run ko-tui --demo {command}."
    assert screen_advice(f"Run ko-tui --demo {command}.", options) == f"Run :{command}."
