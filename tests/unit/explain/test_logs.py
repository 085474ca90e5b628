"""``ko-tui explain`` on logs: the messages that people quote in public reports, each with its meaning."""

import re
from pathlib import Path

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.cli.entry import main
from ko_tui.ovn.explain import catalogue
from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.logs.catalogue import WEIGHTS
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.ovn.explain.logs.messages import group_messages, parse_messages
from ko_tui.ovn.explain.logs.other_lines import OtherLines
from ko_tui.ovn.explain.logs.summary import explain_log
from ko_tui.ovn.explain.outputs.explain import explain_state
from ko_tui.render.explain.sections import explanation_lines
from ko_tui.render.lines import plain
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import LANGUAGES, set_language
from ko_tui.util.data_files import load_toml
from tests.support.folders import FIXTURES
from tests.support.startup_records import RECORDS

CATALOGUE = load_toml(Path(catalogue.__file__).parent / "data" / "logs.toml")
ENTRIES = {key: forms for entries in CATALOGUE.values() for key, forms in entries.items()}
HEADS = {
    "kube-ovn": "E0112 07:00:30.000000       7 pod.go:76] ",
    "kernel": "[1.2] nf_conntrack: ",
    "plain": "",
}
OVS = "2026-01-12T07:00:24.213Z|00033|"
GONE, DENIED, RESET = "No such file or directory", "Permission denied", "Connection reset by peer"
FILE = FIXTURES / "logs.txt"  # words of the explanation, and a line of a report
REPORTS = [line.split("\t") for line in FILE.read_text().splitlines()]


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize(("words", "line"), REPORTS)
def test_a_quoted_message_is_explained(words: str, line: str) -> None:
    state = explain_state(line)
    assert state is not None and state.kind == "log"
    assert words in " ".join([*state.problems, *state.rows])


def test_equal_messages_are_one_line_and_the_weightiest_is_first() -> None:
    state = explain_log("\n".join(line for _, line in REPORTS for _ in range(3)))
    assert "3x" in state.problems[0] and "harmless:" not in " ".join(state.problems)
    assert any("harmless:" in row for row in state.rows)


def test_a_port_that_was_released_last_has_no_network() -> None:
    events = ("Claiming lport a.b for this chassis.", "Releasing lport a.b from this chassis (sb_readonly=0)")
    lost = explain_log("\n".join(f"{OVS}binding|INFO|{event}" for event in events))
    assert lost.problems[0].startswith("Released and not bound again: a.b. Normal for a deleted")
    assert not explain_log("\n".join(f"{OVS}binding|INFO|{event}" for event in events[::-1])).problems


def test_all_lines_of_a_node_are_counted_by_one_calendar() -> None:
    cni = "I0112 07:00:30.000000       7 handler.go:76] add port request for pod default/web-0"
    told = explain_log(f"{OVS}binding|INFO|Claiming lport a.b for this chassis.\n{cni}")
    assert told.summary.startswith("Log lines: 2, from 2026-01-12 07:00:24 to 2026-01-12 07:00:30")


def test_excerpts_of_forty_reports() -> None:
    """Not read: a message without any head, and one that a mail program broke in two."""
    reports = re.findall(r"=== (.*)\n((?:(?!===).*\n)*)", FILE.with_name("log_reports.txt").read_text())
    explained = [
        (words, " ".join(map(plain, explanation_lines(explain_text(text), 80)))) for words, text in reports
    ]
    missed = {words for words, text in explained if words not in text or "no entry" in text}
    assert len(reports) == 40
    assert missed <= {"has not given it an address", "192.168.0.1 is set twice on switch n1"}


def test_each_entry_has_its_texts_and_its_source() -> None:
    texts = read_texts("logs")
    assert len(ENTRIES) >= 200
    assert {key for key, text in texts.items() if isinstance(text, dict) and "means" in text} == set(ENTRIES)
    assert all("next" in texts[key] for weight in ("bad", "warn") for key in CATALOGUE[weight])
    sources = {source for forms in ENTRIES.values() for source in forms.values()}
    own = [source for source in sources if source.startswith(("OVN", "Open vSwitch", "Kube-OVN"))]
    assert all(re.fullmatch(r"\D+\d+\.\d+(\+| to [\d.]+)?, .+", source) for source in own)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("language", LANGUAGES)
def test_no_message_is_hidden_by_another_and_each_fills_its_texts(language: str) -> None:
    set_language(language)
    try:
        for key, form in ((key, form) for key, forms in ENTRIES.items() for form in forms):
            modules, _, words = form.partition(": ")
            module = modules.split("|")[0].replace("*", "raft")
            head = HEADS.get(module, f"{OVS}{module}|WARN|")
            (message,) = parse_messages([head + re.sub(r"\*|\{\w+\}", "v1", words) + " v2"])
            assert message.key == key, form
            assert "logs." not in " ".join(message.explained()).replace("logs. ", ""), form
    finally:
        set_language("en")


@pytest.mark.parametrize(
    ("line", "usual", "other"),
    [
        ("ovn-nbctl: unix:/var/run/ovn/ovnnb_db.sock: database connection failed ({})", GONE, ""),
        ("ovn-sbctl: tcp:192.0.2.1:6642: database connection failed ({})", "Connection refused", ""),
        ("ovn-sbctl: unix:/run/relay.sock: database connection failed ({})", GONE, ""),
        ("ovn-nbctl: unix:/var/run/ovn/ovnnb_db.sock: database connection failed ({})", GONE, DENIED),
        ("ovs-vsctl: unix:/var/run/openvswitch/db.sock: database connection failed ({})", GONE, DENIED),
        (OVS + "rconn|WARN|unix:/var/run/openvswitch/br-int.mgmt: connection failed ({})", GONE, DENIED),
        (OVS + "stream_ssl|ERR|/var/run/tls/key: stat failed ({})", GONE, DENIED),
        (OVS + "netdev|WARN|failed to set MTU for network device a_h: {}", "Invalid argument", DENIED),
        (OVS + "reconnect|WARN|tcp:192.0.2.1:6642: connection dropped ({})", RESET, "Connection timed out"),
        (OVS + "jsonrpc|WARN|tcp:192.0.2.1:6642: send error: {}", "Broken pipe", "No route to host"),
        (OVS + "jsonrpc|WARN|ssl:192.0.2.1:6642: receive error: {}", RESET, "Protocol error"),
    ],
)
def test_the_error_at_the_end_of_a_message_decides_its_cause(line: str, usual: str, other: str) -> None:
    first, second = (next(parse_messages([line.format(error)], OtherLines())) for error in (usual, other))
    assert (first.key, first.root_cause) != (second.key, second.root_cause)
    assert (second.key == "not_leader") == (not other)


@pytest.mark.parametrize(
    ("error", "key"),
    [("Address family not supported by protocol", "bad_remote"), ("Protocol error", "protocol_mismatch")],
)
def test_a_client_with_a_wrong_address_does_not_blame_the_database(error: str, key: str) -> None:
    """ovn-nbctl 23.03 prints the first error for a host name that does not resolve."""
    line = f"ovn-nbctl: tcp:ovn-nb.invalid:6641: database connection failed ({error})"
    message = next(parse_messages([line], OtherLines()))
    assert message.key == key and not message.root_cause


def test_values_of_different_lines_are_not_mixed() -> None:
    routes = (
        f"{OVS}northd|WARN|No path for static route 10.{n}.0.0/16; next hop 192.0.2.{n}" for n in (1, 2)
    )
    (problem,) = explain_log("\n".join(routes)).problems
    assert "route to 10.2.0.0/16 is ignored: next hop 192.0.2.2" in problem and "Also: 10.1.0.0/16" in problem


def test_failures_of_kube_ovn_are_grouped_by_their_cause() -> None:
    errors = ("a/b: disk 1 is full", "a/c: disk 2 is full", "a/d: no such thing")
    problems = explain_log(
        "\n".join(f"{HEADS['kube-ovn']}failed to add pod {one}" for one in errors)
    ).problems
    assert [problem.split()[0] for problem in problems] == ["2x", "1x"]


def test_a_long_log_is_read_in_parts_with_the_same_result(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    file, printed = tmp_path / "long.log", []
    file.write_text("".join(f"{line}\n" for _, line in REPORTS) * 4)
    for part in (1_000_000, 2000):
        monkeypatch.setattr("ko_tui.util.input_text.PART_BYTES", 2 * part)
        monkeypatch.setattr("ko_tui.backend.commands.explain.text.LONG_LOG", part)
        assert main(["explain", "--json", str(file)]) == 0
        printed.append(capsys.readouterr().out)
    assert printed[0] == printed[1] and f"Log lines: {4 * len(REPORTS)}," in printed[0]


def explained(text: str) -> str:
    return " ".join(map(plain, explanation_lines(explain_text(text), 500)))


@pytest.mark.parametrize(
    ("name", "wanted", "unwanted"),
    [
        ("ipset-older-than-the-kernel", "kernel has sets of a newer revision", "no entry"),
        ("central-start-without-peers", r"quorum.*192\.0\.2\.12.*192\.0\.2\.11", "Not explained"),
        ("same-port-collected-again", r"cart-5\.shop.*12 min.*never deleted", "Normal"),
        ("egress-gateway-init", r"next hop 10\.60\.0\.1 ", "no entry"),
        ("no-socket-of-the-cni", "kube-ovn-cni is not running", "NAMESPACE/POD"),
        ("message-without-its-prefix", "did not bind interface 4d00aa11bb33_h", "no entry"),
        ("missing-attachment", "NetworkAttachmentDefinition kube-system/outside", "Harmless"),
    ],
)
def test_pasted_lines_about_a_start(name: str, wanted: str, unwanted: str) -> None:
    text = explained(RECORDS[f"pasted-{name}"])
    assert re.search(wanted, text) and unwanted not in text


@pytest.mark.parametrize(
    ("lines", "minutes"),
    [
        (((0, "a"), (5, "a"), (20, "a"), (21, "b")), 20),
        (((0, "a"), (5, "b"), (20, "c")), 0),
        (((0, "a"), (1, "a"), (2, "a")), 0),
        (((0, "a"), (25, "a"), (50, "a")), 0),
    ],
)
def test_a_message_that_keeps_repeating_about_one_object_is_not_harmless(
    lines: tuple[tuple[int, str], ...], minutes: int
) -> None:
    log = "\n".join(
        f'E0112 07:{minute:02}:00.000000 7 a.go:1] subnet "{name}" not found' for minute, name in lines
    )
    (group,) = group_messages(parse_messages([log]))
    assert group.lasting_minutes == minutes
    assert ("Harmless" in group.meaning) is (minutes == 0)
    assert not minutes or group.values["name"] == "a"


def test_the_messages_that_stop_a_start_are_in_the_catalogue() -> None:
    rules = catalogue.read_data("startup")
    assert {*rules["causes"], *rules["waits"]} <= set(ENTRIES)


def test_each_clue_has_a_text_with_the_values_of_its_pattern() -> None:
    patterns, texts = catalogue.read_data("clues"), read_texts("clues")
    for table in {*patterns, *texts}:
        groups = {key: set(re.compile(pattern).groupindex) for key, pattern in patterns[table].items()}
        assert groups == {key: set(re.findall(r"\{(\w+)\}", text)) for key, text in texts[table].items()}


def test_each_message_that_a_check_names_is_in_the_catalogue() -> None:
    assert set(MessageKey) <= {key for weight in WEIGHTS for key in read_data("logs")[weight]}
