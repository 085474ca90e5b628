"""Calls of the tools by their words: what the policy is asked, and what is said of a call that is none."""

import pytest

from ko_tui.backend.access.cluster.tool_calls import prepare_call
from ko_tui.cli.entry import main
from ko_tui.errors import PolicyRefusal, UsageError


@pytest.mark.parametrize(
    ("words", "argv"),
    [
        ("ofctl n -OOpenFlow15 dump-flows br-int", "-O OpenFlow15 dump-flows br-int"),
        ("nbctl -fcsv -dbare list nb_global", "-f csv -d bare list nb_global"),
        ("appctl n -T5 version", "-T 5 version"),
        ("nbctl --help", "--help"),
        ("dpctl n -m dump-flows --timeout=5 type=ovs", "ovs-appctl -T 5 dpctl/dump-flows -m type=ovs"),
        ("dpctl n --read-only show", "ovs-appctl --timeout=30 dpctl/show"),
        ("dpctl n --help", "ovs-dpctl --help"),
    ],
)
def test_getopts_spellings(words: str, argv: str) -> None:
    assert " ".join(prepare_call(words.split()).argv).endswith(argv)


@pytest.mark.parametrize(
    "words", ["ofctl n -OOpenFlow15 add-flow br-int drop", "vsctl n -vdbg show", "ofctl n -Fx show br-int"]
)
def test_a_glued_option_opens_nothing(words: str) -> None:
    with pytest.raises(PolicyRefusal):
        prepare_call(words.split())


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("nbctl", "ovn-nbctl needs a command."),
        ("vsctl", "vsctl needs a node."),
        ("vsctl show", "ovs-vsctl needs a command for the node 'show'."),
    ],
)
def test_a_call_without_a_command_is_a_matter_of_usage(
    words: str, said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(UsageError):
        prepare_call(words.split())
    assert main(["--kubeconfig", "/nowhere", *words.split()]) == 2
    assert said in capsys.readouterr().err


def test_a_line_of_a_runbook_is_asked_where_it_can_answer() -> None:
    call = prepare_call(
        [
            "kubectl",
            "exec",
            "-it",
            "-n",
            "kube-system",
            "ovn-central-0",
            "--",
            "ovn-nbctl",
            "--no-leader-only",
            "show",
        ]
    )
    assert call.tool.word == "nbctl" and call.argv[-1] == "show"
    with pytest.raises(PolicyRefusal):
        prepare_call(["kubectl", "exec", "ovn-central-0", "--", "ovn-nbctl", "ls-add", "x"])
    with pytest.raises(UsageError, match="vsctl needs a"):
        prepare_call(["kubectl", "exec", "ovs-ovn-0", "--", "ovs-vsctl"])


@pytest.mark.parametrize("words", ["bash", "exec -it ovn-central-0 -- bash", "kubectl get pods"])
def test_no_shell_is_opened(words: str) -> None:
    with pytest.raises(UsageError, match="Shells are not supported here") as caught:
        prepare_call(words.split())
    assert "kubectl exec -it" in caught.value.next_step


def test_the_short_list_holds_for_both_programs_behind_dpctl() -> None:
    assert prepare_call(["dpctl", "n", "show"], "strict").argv[-1] == "dpctl/show"
    with pytest.raises(PolicyRefusal, match="strict allowlist"):
        prepare_call(["dpctl", "n", "dump-flows"], "strict")


def test_an_abbreviated_option_is_told_its_whole_name() -> None:
    with pytest.raises(PolicyRefusal) as caught:
        prepare_call(["vsctl", "n", "--column=name", "list", "Interface"])
    assert "--columns" in caught.value.what and "read-only" in caught.value.what


def test_an_option_behind_its_command_is_told_its_place() -> None:
    """The tools themselves would take it for the name of a row."""
    with pytest.raises(PolicyRefusal, match="before the command: ovn-nbctl --columns=name list"):
        prepare_call(["nbctl", "list", "ACL", "--columns=name"])


@pytest.mark.parametrize(
    "words", ["nbctl ls-add x --allow-write", "vsctl n --yes=n show", "sbctl --context a show"]
)
def test_options_of_ko_tui_come_first(words: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--kubeconfig", "/nowhere", *words.split()]) == 2
    said = capsys.readouterr().err
    assert "Use ko-tui --" in said and "Blocked (read-only mode)" not in said


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize(
    "words",
    [
        ["vsctl", "--log-file=/tmp/x", "n", "show"],
        ["vsctl", "worker\n", "show"],
        ["ofctl", "../x", "dump-flows", "br-int"],
        ["nbctl", "--yes", "nbctl", "ls-add", "x"],
        ["ovn-trace", "--db=tcp:127.0.0.1:1", "default/client", "10.0.0.1", "icmp"],
        ["ovn-trace", "--ovs=/tmp/x", "default/client", "10.0.0.1", "icmp"],
        ["tcpdump", "default/client", "--postrotate-command=sh"],
        ["tcpdump", "default/client", "-m", "/etc/passwd"],
        ["tcpdump", "default/client", "--", "-z", "sh"],
        ["--log-file=/tmp/x", "nbctl", "show"],
        ["sb", "restore"],
    ],
)
def test_whatever_is_wrong_with_a_call_it_says_read_only_and_asks_no_cluster(
    words: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    try:
        status: object = main(["--kubeconfig", "/nowhere", *words])
    except SystemExit as ended:
        status = ended.code
    assert status == 2
    said = capsys.readouterr().err
    assert "read-only" in said and "kubeconfig" not in said.replace("--kubeconfig /nowhere", "")


def test_a_name_close_to_a_word_is_told(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["ovn-nbctl", "show"]) == 2
    assert "Did you mean ko-tui nbctl show?" in capsys.readouterr().err


def test_a_misplaced_option_is_moved_with_its_value(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "nbctl", "show", "--context", "my lab"]) == 2
    assert "ko-tui --context 'my lab' nbctl" in capsys.readouterr().err
