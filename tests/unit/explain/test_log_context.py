"""A log line is read with its context: later lines, the error that it wraps, and its prefix."""

import pytest

from ko_tui.ovn.explain.clues import line_clue, sentences, text_clues
from ko_tui.ovn.explain.logs.messages import LogMessage, parse_messages
from ko_tui.ovn.explain.logs.other_lines import OtherLines
from ko_tui.ovn.explain.logs.summary import explain_log
from ko_tui.ovn.output.kubectl import parse_events
from ko_tui.texts.catalog import text_for

KLOG = "E0112 07:00:30.000000       7 pod.go:76] "
FATAL = "F0112 07:00:30.000000       7 pod.go:76] "
FOLLOWER = "ovsdb_cs|INFO|tcp:a:6641: clustered database server is not cluster leader; trying another server"
TIMED_OUT = "reconnect|INFO|tcp:a:6641: connection attempt timed out"
REFUSED = "reconnect|INFO|tcp:a:6641: connection attempt failed (Connection refused)"
CONNECTED = "reconnect|INFO|tcp:a:6641: connected"


def read(line: str) -> LogMessage:
    (message,) = parse_messages([line], OtherLines())
    return message


def of_other_peer(line: str) -> str:
    return line.replace(":a:", ":b:")


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize(
    ("lines", "problems"),
    [
        ([FOLLOWER, TIMED_OUT], 0),
        ([FOLLOWER, of_other_peer(TIMED_OUT)], 1),
        ([REFUSED, TIMED_OUT], 2),
        ([REFUSED, TIMED_OUT, CONNECTED], 0),
        ([CONNECTED, REFUSED], 1),
        ([REFUSED, of_other_peer(CONNECTED)], 1),
        ([REFUSED, of_other_peer(REFUSED), CONNECTED, of_other_peer(CONNECTED)], 0),
        ([REFUSED, CONNECTED] * 4, 1),
        (
            [f"{KLOG}error retrieving resource lock a/b: EOF", f"I{KLOG[1:]}successfully acquired lease a/b"],
            0,
        ),
    ],
)
def test_a_later_success_with_the_same_peer_resolves_a_failure(lines: list[str], problems: int) -> None:
    assert len(explain_log("\n".join(lines)).problems) == problems


@pytest.mark.parametrize(("order", "key"), [(1, "leader"), (-1, "standby")])
def test_a_later_fact_replaces_an_earlier_one(order: int, key: str) -> None:
    lines = ["attempting to acquire leader lease a/b...", "successfully acquired lease a/b"][::order]
    assert sentences(text_clues("\n".join(lines)), "facts") == [text_for(f"clues.facts.{key}")]


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("failed to verify cert: x509: certificate signed by unknown authority", "causes.unknown_ca"),
        ("failed to dial apiserver: x509: certificate has expired", "causes.expired"),
        ("dial unix /run/kube-ovn-daemon.sock: connect: no such file or directory", "causes.no_socket"),
        ("failed to get subnet a, context deadline exceeded, not auto clean ip", "causes.timeout"),
        ("ipset KUBE-A does not exist", "causes.no_ipset"),
        ('not found load balancer "a"', "wordings.no_row"),
        ("failed to create fip a, no vpc", "wordings.empty"),
        ("invalid gateway: node a is not ready", "wordings.not_ready"),
        ("request ip return 500 unsupported protocol a", "wordings.unsupported"),
    ],
)
def test_the_innermost_error_is_the_cause(text: str, cause: str) -> None:
    assert read(KLOG + text).root_cause == text_for(f"clues.{cause}")


def test_the_next_step_is_that_of_the_inner_error() -> None:
    lines = read(f'{KLOG}error retrieving resource lock a/b: leases is forbidden: User "c"').explained()
    assert text_for("logs.user_forbidden.next") in "".join(lines)
    assert text_for("logs.lease_lost.next") not in "".join(lines)


def test_a_known_cause_keeps_the_object_that_failed() -> None:
    assert "shop/cart" in "".join(read(f"{KLOG}error syncing 'shop/cart': NoAvailableAddress").explained())


@pytest.mark.parametrize("text", ['subnet "a" not found', "object not found"])
def test_a_fatal_message_is_not_harmless(text: str) -> None:
    (problem,) = explain_log(f"{FATAL}{text}\n{KLOG}{text}").problems
    assert "critical" in problem and "Harmless" not in problem


@pytest.mark.parametrize(
    "line",
    [
        "2026/01/12 07:00:30 failed to add a: b",
        "2026-01-12T07:00:30Z [error] failed to add a: b",
        "E0112 07:00:30.000000 pod.go:76] failed to add a: b",
        'time="2026-01-12T07:00:30Z" level=warning msg="failed to add a" error=b',
        '{"error":"b","level":"error","msg":"failed to add a"}',
    ],
)
def test_other_log_formats_give_the_same_message(line: str) -> None:
    assert read(line).text == "failed to add a: b"


@pytest.mark.parametrize(
    ("line", "key"),
    [
        ("2026/01/12 07:00:30 unknown ipset data attribute from kernel: {Type:21} 21", "ipset_attribute"),
        (f"{KLOG}pod's ip  is not in the range of subnet a, delete pod", "address_left_subnet"),
        (f"""{KLOG}Event({{Name:"a"}}): type: 'Warning' reason: 'B' c""", "warning_event"),
        ("dpdk|INFO|EAL: No available 1048576 kB hugepages reported", "hugepage_size"),
    ],
)
def test_a_message_is_known(line: str, key: str) -> None:
    assert read(line).key == key


@pytest.mark.parametrize(
    ("line", "key"),
    [
        ("handle add/update pod a/b", "handled"),
        ("pod.go:1] enqueue delete pod a/b", "deletion"),
        ("try keep ip for vm pod a/b", "address_kept"),
        ('"successfully connected" logger="libovsdb" endpoint="tcp:a:6641"', "connected"),
    ],
)
def test_an_informational_line_has_a_meaning(line: str, key: str) -> None:
    clue = line_clue(line)
    assert clue is not None and clue.key == key


@pytest.mark.parametrize(
    "line", [f"{KLOG}ovn-nbctl command error: ovn-nbctl show", "failed to mkdir a: denied"]
)
def test_the_origin_of_a_message_is_not_guessed(line: str) -> None:
    message = read(line)
    assert message.source and message.source not in "".join(message.explained())


def test_an_event_has_the_count_of_kubectl() -> None:
    text = "Warning  BackOff  3m (x108 over 23m)  kubelet  Back-off\nNormal  Pulled  2m  kubelet  Pulled"
    assert [event.count for event in parse_events(text)] == [108, 1]
