"""The read-only policy: what it lets through, what it refuses, and that near misses of the former are the latter."""

import re
import shlex

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.access.cluster.long_running import long_command
from ko_tui.backend.access.guard import tables
from ko_tui.backend.access.guard.check import check, check_argv, guard_for
from ko_tui.backend.access.guard.checkers import CHECKERS
from ko_tui.backend.access.guard.modes import ALLOW_WRITE, READ_ONLY, STRICT
from ko_tui.backend.access.guard.tables import (
    DROPPING,
    FAULT_COUNTERS,
    FIXED,
    LIST_CONNTRACK,
    LIST_SOCKETS,
    find_fixed,
)
from ko_tui.backend.access.replicas.leader import role_command
from ko_tui.backend.access.replicas.replicator import backup_argv
from ko_tui.backend.access.replicas.row_query import RowQuery, query_argv
from ko_tui.backend.commands.follow.kernel_counters import READ_COUNTERS
from ko_tui.backend.commands.ko.database import backup
from ko_tui.backend.commands.ko.log import archive as logs
from ko_tui.backend.model.packets.capture import CaptureRequest, tcpdump_argv
from ko_tui.errors import PolicyRefusal
from tests.support.folders import FIXTURES

CORPUS = FIXTURES / "policy"


def corpus(name: str) -> list[tuple[str, ...]]:
    lines = (CORPUS / name).read_text().splitlines()
    return [tuple(shlex.split(line)) for line in lines if line.strip() and not line.startswith("#")]


ALLOWED = corpus("allowed.txt")
CAPTURE = CaptureRequest((), filter=("tcp", "port", "80"))
REFUSED = corpus("refused.txt")


def test_the_corpora_are_as_large_as_promised() -> None:
    assert len(set(REFUSED)) >= 300
    assert len(set(ALLOWED)) >= 200
    assert not set(ALLOWED) & set(REFUSED)


def test_everything_in_the_refused_corpus_is_refused_and_says_why() -> None:
    for words in REFUSED:
        decision = check(words[0], words[1:], capture=True)
        assert not decision.allowed, shlex.join(words)
        assert "read-only" in decision.reason and decision.argv == ()
        assert not check_argv(words).allowed, shlex.join(words)


def test_everything_in_the_allowed_corpus_is_allowed_and_keeps_its_words() -> None:
    for words in ALLOWED:
        decision = check(words[0], words[1:], capture=True)
        assert decision.allowed, f"{shlex.join(words)}: {decision.reason}"
        assert not decision.writes
        assert decision.argv[len(decision.argv) - len(words[1:]) :] == words[1:]
        # What the policy hands out passes the guard as it stands.
        assert check_argv((words[0], *decision.argv)).allowed


def test_every_entry_of_the_allow_lists_has_a_line_in_the_corpus() -> None:
    used = {(w[0], word) for w in ALLOWED for word in w[1:]}
    expected = {(tool, command) for tool, commands in tables.CTL.items() for command in commands}
    expected |= {("ovs-ofctl", c) for c in tables.COMMANDS["ovs-ofctl"]} | {
        ("ovs-dpctl", c) for c in tables.COMMANDS["ovs-dpctl"]
    }
    expected |= {("ovsdb-client", c) for c in tables.COMMANDS["ovsdb-client"]} | {
        ("ovsdb-tool", c) for c in tables.COMMANDS["ovsdb-tool"]
    }
    for daemon, commands in tables.APPCTL.items():
        tool = "ovs-appctl" if daemon == "ovs-vswitchd" else "ovn-appctl"
        expected |= {(tool, c) for c in commands}
    assert expected - used == set()


def test_every_option_has_a_line_in_the_corpus() -> None:
    by_tool = {
        "ovn-nbctl": {**tables.OPTIONS["ctl"]},
        "ovs-ofctl": tables.OPTIONS["ovs-ofctl"],
        "ovs-dpctl": tables.OPTIONS["ovs-dpctl"],
        "ovs-appctl": tables.OPTIONS["appctl"],
        "ovn-trace": tables.OPTIONS["ovn-trace"],
        "tcpdump": tables.OPTIONS["tcpdump"],
        "ovsdb-tool": tables.OPTIONS["ovsdb-tool"],
    }
    for tool, options in by_tool.items():
        family = tables.CTL if tool == "ovn-nbctl" else {tool}
        used = {word.partition("=")[0] for w in ALLOWED if w[0] in family for word in w[1:]}
        assert set(options) - used == set(), tool
    ctl = {word.partition("=")[0] for w in ALLOWED if w[0] in tables.CTL for word in w[1:]}
    assert set(tables.OPTIONS["ctl-command"]) <= ctl


@pytest.mark.parametrize(
    ("tool", "argv", "belts"),
    [
        ("ovn-nbctl", ["show"], ("--timeout=30", "--dry-run")),
        ("ovn-nbctl", ["--timeout=5", "show"], ("--dry-run",)),
        ("ovs-vsctl", ["-t", "5", "--dry-run", "show"], ()),
        ("ovs-ofctl", ["show", "br-int"], ("--timeout=30", "--read-only")),
        ("ovs-dpctl", ["show"], ("--timeout=30", "--read-only")),
        ("ovs-appctl", ["version"], ("--timeout=30",)),
        ("ovsdb-client", ["list-dbs"], ("--timeout=30",)),
        ("tcpdump", ["icmp"], ("-U", "-s", "262144", "-c", "1000")),
    ],
)
def test_belts_are_put_in_where_they_are_missing(tool: str, argv: list[str], belts: tuple[str, ...]) -> None:
    assert check(tool, argv, capture=True).argv == (*belts, *argv)


@pytest.mark.parametrize(
    ("tool", "argv"),
    [
        ("ovn-nbctl", ["ls-add", "x"]),
        ("ovn-nbctl", ["--may-exist", "ls-add", "x", "--", "--id=@p", "create", "Port_Group", "name=x"]),
        ("ovn-nbctl", ["--wait=hv", "sync"]),
        ("ovs-vsctl", ["set", "Open_vSwitch", ".", "external_ids:a=b"]),
        ("ovs-ofctl", ["del-flows", "br-int"]),
        ("ovs-appctl", ["fdb/flush"]),
        ("ovn-appctl", ["-t", "/var/run/ovn/ovnnb_db.ctl", "cluster/kick", "OVN_Northbound", "abcd"]),
    ],
)
def test_allow_write_lets_a_writer_through_and_marks_it(tool: str, argv: list[str]) -> None:
    refused = check(tool, argv)
    assert not refused.allowed and "with --allow-write it runs" in refused.reason
    allowed = check(tool, argv, mode=ALLOW_WRITE)
    assert allowed.allowed and allowed.writes
    assert "--dry-run" not in allowed.argv and "--read-only" not in allowed.argv
    assert not check(tool, argv, mode=STRICT).allowed


def test_allow_write_still_reads_with_both_belts() -> None:
    decision = check("ovn-nbctl", ["show"], mode=ALLOW_WRITE)
    assert decision.allowed and not decision.writes and "--dry-run" in decision.argv


@pytest.mark.parametrize(
    ("tool", "argv"),
    [
        ("ovn-nbctl", ["--log-file=/tmp/x", "ls-add", "x"]),
        ("ovn-nbctl", ["--log-f=/tmp/x", "ls-add", "x"]),
        ("ovn-nbctl", ["--db=tcp:10.0.0.1:6641", "ls-add", "x"]),
        ("ovn-nbctl", ["ls-add", "x\n"]),
        ("ovs-ofctl", ["add-flow", "tcp:10.0.0.1", "drop"]),
        ("ovs-ofctl", ["monitor", "br-int"]),
        ("ovn-trace", ["--detach"]),
        ("tcpdump", ["-w", "/tmp/x"]),
        ("tcpdump", ["-z", "sh"]),
        ("ovsdb-tool", ["create", "/tmp/x", "-x"]),
        ("sh", ["-c", "id"]),
    ],
)
def test_some_things_run_in_no_mode(tool: str, argv: list[str]) -> None:
    for mode in ("read-only", "allow-write", "strict"):
        decision = check(tool, argv, mode=mode, capture=True)  # type: ignore[arg-type]
        assert not decision.allowed and "read-only" in decision.reason
    assert "never runs this" in check(tool, argv, capture=True).reason


def test_capture_needs_its_own_right() -> None:
    assert not check("tcpdump", ["icmp"]).allowed
    assert check("tcpdump", ["icmp"], capture=True).allowed
    assert not check("tcpdump", ["icmp"], capture=True, mode=STRICT).allowed


def test_strict_mode_keeps_a_short_list() -> None:
    assert check("ovn-sbctl", ["lflow-list"], mode=STRICT).allowed
    for tool, argv in [
        ("ovn-nbctl", ["lr-list"]),
        ("ovs-dpctl", ["dump-flows"]),
        ("ovsdb-client", ["list-dbs"]),
    ]:
        refused = check(tool, argv, mode=STRICT)
        assert not refused.allowed and "--read-only-strict" in refused.reason
    writing = check("ovn-nbctl", ["ls-add", "x"], mode=STRICT)  # --allow-write alone would not do
    assert not writing.allowed and "--allow-write without --read-only-strict" in writing.reason


# -- the guard: a whole argv, wrappers included ------------------------------------------------------------------


@pytest.mark.parametrize(
    "argv",
    [
        ("timeout", "-k", "2", "30", "ovn-trace", "--ct=new", "ovn-default", 'inport=="a"'),
        ("timeout", "-k", "2", "60.123456", "tcpdump", "-nn", "-i", "eth0", "-w", "-"),
        ("timeout", "-k", "2", "8", "nsenter", "--net=/var/run/netns/cni-1", "tcpdump", "-i", "eth0"),
        (
            "timeout",
            "-k",
            "2",
            "8",
            "nsenter",
            "--net=/run/netns/a",
            "arping",
            "-c",
            "3",
            "-C",
            "1",
            "-i",
            "eth0",
            "10.0.0.1",
        ),
        ("nsenter", "--net=/run/netns/a", *READ_COUNTERS),
        ("grep", "-m", "20", "src=10.0.0.1 dst=10.0.0.2 .*dport=80 ", "/proc/net/nf_conntrack"),
        ("pkill", "-TERM", "-f", "^timeout -k 2 60[.]123456 "),
        ("cat", "/proc/net/snmp"),
        (
            "timeout",
            "-k",
            "2",
            "60",
            "ovsdb-client",
            "backup",
            "unix:/var/run/ovn/ovnnb_db.sock",
            "OVN_Northbound",
        ),
        ("ovsdb-client", "-t", "120", "backup", "unix:/var/run/ovn/ovnsb_db.sock", "OVN_Southbound"),
        ("/kube-ovn/kube-ovn-pinger", "--mode=job", "--target-ip-ports=tcp-10.16.0.2-80"),
    ],
)
def test_the_guard_knows_what_ko_tui_runs_itself(argv: tuple[str, ...]) -> None:
    assert check_argv(argv).allowed, check_argv(argv).reason


@pytest.mark.parametrize(
    "argv",
    [
        (),
        ("timeout", "30", "ovn-nbctl", "show"),
        ("timeout", "-k", "2", "30"),
        ("timeout", "-k", "2", "inf", "ovn-nbctl", "show"),
        ("timeout", "-k", "2", "30", "ovn-nbctl", "init"),
        ("timeout", "-k", "2", "30", "timeout", "-k", "2", "30", "ovn-nbctl", "show"),
        ("nsenter", "--net=/var/run/netns/../../proc/1/ns/net", "tcpdump"),
        ("nsenter", "--net=/var/run/netns/a", "sh"),
        ("nsenter", "--net=/var/run/netns/a", "ovs-vsctl", "show"),
        ("nsenter", "--net=/var/run/netns/a", "cat", "/proc/net/snmp"),
        ("nsenter", "-t", "1", "tcpdump"),
        ("pkill", "-TERM", "-f", "ovs"),
        ("pkill", "-KILL", "-f", "^timeout -k 2 60[.]123456 "),
        ("ovsdb-client", "backup", "unix:/var/run/openvswitch/db.sock", "Open_vSwitch"),
        ("ovsdb-client", "backup", "tcp:10.0.0.1:6641", "OVN_Northbound"),
        ("nsenter", "--net=/var/run/netns/a", "ovn-nbctl", "--version"),
        ("cat", "/etc/shadow"),
        ("cat", "/proc/sys/net/ipv4/../../../etc/shadow"),
        ("tail", "-n", "10", "/var/log/ovn/../../../etc/shadow"),
        ("tail", "-f", "/var/log/ovn/ovn-controller.log"),
        ("tar", "-C", "/etc", "-cf", "-", "."),
        ("ip", "link", "set", "eth0", "down"),
        ("ip", "addr", "show", "x"),
        ("sysctl", "-w", "a=b"),
        ("sysctl", "-a"),
        ("cat", "/proc/sys/net/ipv4/tcp_fastopen_key"),
        ("iptables-legacy-save", "-c", "-t", "nat"),
        ("ip6tables-save", "-c", "-t", "nat"),
        ("/kube-ovn/kube-ovn-pinger",),
        ("/kube-ovn/kube-ovn-pinger", "--mode=job", "--kubeconfig=/x"),
        ("/kube-ovn/kube-ovn-pinger", "--mode=server"),
    ],
)
def test_the_guard_refuses_everything_else(argv: tuple[str, ...]) -> None:
    with pytest.raises(PolicyRefusal, match="read-only"):
        guard_for(ALLOW_WRITE)(argv)


def test_what_the_operations_run_by_themselves_passes_the_guard() -> None:
    """Each way of building an argv in the backend: a change there must not meet the guard only on a cluster."""
    where = ("name=ovn-default",)
    capture = long_command(("nsenter", "--net=/run/netns/a", *tcpdump_argv("eth0", CAPTURE)), 60)
    argvs = [
        *(command for commands in logs.LINUX.values() for command in commands),
        *(role_command(database) for database in ("nb", "sb")),
        *(backup.backup_argv("nb", leader_only=leading) for leading in (True, False)),
        *(backup_argv(database) for database in ("nb", "sb")),
        query_argv([RowQuery("nb", "Logical_Switch", ("name", "_uuid"), where)]),
        query_argv([RowQuery("sb", "Chassis", record="x")]),
        capture.argv,
        capture.kill_argv,
    ]
    assert [a for a in argvs if not check_argv(a).allowed] == []


def test_no_probes_in_strict_mode() -> None:
    probe = ("nsenter", "--net=/run/netns/a", "arping", "-c", "3", "-C", "1", "-i", "eth0", "10.0.0.1")
    guard_for("read-only")(probe)
    with pytest.raises(PolicyRefusal, match="sends packets"):
        guard_for(STRICT)(probe)
    with pytest.raises(PolicyRefusal, match="strict allowlist"):
        guard_for(STRICT)(("free", "-m"))


def test_no_fixed_command_is_a_shell_or_a_wrapper_but_four() -> None:
    """The reads of counters and traffic are pipes. Their scripts are literal, and take no command."""
    programs = [name for entry in FIXED for name in entry.words[0].split("|")]
    assert not {"bash", "env", "sudo", "timeout", "nsenter", "xargs", "kill"}.intersection(programs)
    assert programs.count("sh") == 4
    assert check_argv(FAULT_COUNTERS).allowed and not check_argv(FAULT_COUNTERS, mode=STRICT).allowed
    assert find_fixed((*FAULT_COUNTERS, "id")) is find_fixed(("sh", "-c", f"{FAULT_COUNTERS[2]}; id")) is None
    assert find_fixed(("sh", "-c", "id")) is None


def test_the_filters_of_traffic_take_only_a_port_and_addresses() -> None:
    assert check_argv(LIST_SOCKETS).allowed
    assert check_argv((*LIST_CONNTRACK, "web-0.default", "10.16.0.12 fd00::c")).allowed
    assert not check_argv(LIST_SOCKETS, mode=STRICT).allowed
    for words in (
        (*LIST_SOCKETS, "id"),
        (*LIST_CONNTRACK, "web-0.default"),
        (*LIST_CONNTRACK, "--help", "10.16.0.12"),
        (*LIST_CONNTRACK, "web 0", "10.16.0.12"),
        (*LIST_CONNTRACK, "web-0.default", "*"),
    ):
        assert not check_argv(words).allowed


@pytest.mark.parametrize(
    "selection", ["cookie=0/0", "cookie=0/-1 table=8", "reg0=0x8000/0x8000 table=9 ct_mark=0x1/0x1"]
)
def test_the_filter_of_dropping_flows_runs_as_it_stands(selection: str) -> None:
    words = (*DROPPING, selection)
    assert check_argv(words).allowed
    assert not check_argv(words, mode=STRICT).allowed
    for changed in (
        DROPPING,
        (*words, "id"),
        ("sh", "-c", "id", *words[3:]),
        ("sh", "-c", f"{DROPPING[2]}; id", *words[3:]),
        ("sh", "-c", DROPPING[2].replace("br-int", "br-ex"), *words[3:]),
        ("sh", "-x", *words[2:]),
        ("bash", *words[1:]),
        ("nsenter", "--net=/run/netns/a", *words),
    ):
        assert not check_argv(changed).allowed, changed


@pytest.mark.parametrize(
    "selection",
    ["", "id", "table=8;id", "table=8 `id`", "table=8 $(id)", "table=8  table=9", "table=8 -O", "table=*", "table=8\n",
     "br-ex", "table=8,cookie=0/0", "table=8|id", "--log-file=/tmp/x", "table=8 tcp:10.0.0.1"],
)  # fmt: skip
def test_the_selection_of_flows_is_no_way_into_the_shell(selection: str) -> None:
    assert not check_argv((*DROPPING, selection)).allowed


# -- near misses ---------------------------------------------------------------------------------------------------

ACTING = [
    "--log-file=/tmp/x", "--log-file", "--pidfile", "--detach", "--monitor", "--unixctl=/tmp/x", "--db=tcp:10.0.0.1",
    "--user=x", "--syslog-target=10.0.0.1:1", "--bootstrap-ca-cert=/tmp/x", "--ovs=tcp:10.0.0.1", "--retry", "-v",
    "--generate", "-generate", "-z", "--wait=hv", "--record=/tmp/x", "--private-key=/x", "-", "-u",
]  # fmt: skip
WRITERS = ["ls-add", "init", "del-br", "set", "destroy", "add-flow", "exit", "transact", "dpctl/del-flows"]
allowed_argv = st.sampled_from(ALLOWED)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("option", ACTING)
def test_an_acting_option_anywhere_is_refused(option: str) -> None:
    for words in ALLOWED:
        for at in range(1, len(words) + 1):
            if option == "-v" and (words[0] == "tcpdump" or "tnl/ports/show" in words[:at]):
                continue  # there it only prints more
            mutated = (*words[:at], option, *words[at:])
            assert not check(mutated[0], mutated[1:], capture=True).allowed, shlex.join(mutated)


@given(allowed_argv, st.data())
def test_an_abbreviated_option_is_refused(words: tuple[str, ...], data: st.DataObject) -> None:
    long = [i for i, w in enumerate(words) if w.startswith("--") and len(w.partition("=")[0]) > 4]
    if not long:
        return
    at = data.draw(st.sampled_from(long))
    name, equals, value = words[at].partition("=")
    short = name[: data.draw(st.integers(3, len(name) - 1))]
    if short == "--no-heading":
        return  # on the list in its own right, next to --no-headings
    mutated = (*words[:at], short + equals + value, *words[at + 1 :])
    assert not check(mutated[0], mutated[1:], capture=True).allowed, shlex.join(mutated)


@given(allowed_argv, st.sampled_from(WRITERS))
def test_a_writing_command_in_the_chain_or_in_place_is_refused(words: tuple[str, ...], writer: str) -> None:
    chained = (*words[1:], "--", writer, "x")
    assert not check(words[0], chained, capture=True).allowed
    if words[0] not in ("tcpdump", "ovn-trace") and words[1] not in tables.COMMANDS["about"]:
        commands = [i for i, w in enumerate(words) if i and not w.startswith("-")]
        first = next(
            i
            for i in commands
            if check(words[0], words[1:], capture=True).rule.split(": ")[1].split()[0] == words[i]
        )
        replaced = (*words[1:first], writer, *words[first + 1 :])
        assert not check(words[0], replaced, capture=True).allowed


@given(allowed_argv, st.characters(categories=("Cc", "Cf", "Cs", "Zl", "Zp")), st.data())
def test_a_control_character_anywhere_is_refused(
    words: tuple[str, ...], bad: str, data: st.DataObject
) -> None:
    if len(words) == 1:
        return
    at = data.draw(st.integers(1, len(words) - 1))
    inside = data.draw(st.integers(0, len(words[at])))
    mutated = (*words[:at], words[at][:inside] + bad + words[at][inside:], *words[at + 1 :])
    assert not check(mutated[0], mutated[1:], capture=True).allowed


@pytest.mark.parametrize(
    ("words", "meant"),
    [
        ("show −− ls-add x", "-"),
        ("show ‐‐db=tcp:127.0.0.1:1", "-"),
        ("--timeout=1２ show", "2"),
        ("find ACL priority=1000，direction=x", ","),
        ("find ACL name=“x”", '"'),
    ],
)
def test_what_only_looks_like_ascii_is_named(words: str, meant: str) -> None:
    refused = check("ovn-nbctl", words.split())
    assert not refused.allowed and f"only looks like {meant!r}" in refused.reason
    assert check("ovn-nbctl", ["comment", "策略"]).allowed


VOCABULARY = sorted({w for words in (*ALLOWED, *REFUSED) for w in words[1:]})


@given(st.sampled_from(sorted(tables.CTL)), st.lists(st.sampled_from(VOCABULARY), max_size=8))
def test_whatever_a_ctl_tool_may_run_is_a_chain_of_listed_commands(tool: str, words: list[str]) -> None:
    decision = check(tool, words)
    if not decision.allowed or (len(words) == 1 and words[0] in tables.COMMANDS["about"]):
        return
    chain: list[list[str]] = [[]]
    for word in words:
        if word == "--":
            chain.append([])
        else:
            chain[-1].append(word)
    known = {*tables.OPTIONS["ctl"], *tables.OPTIONS["ctl-command"]}
    for segment in chain:
        assert {w.partition("=")[0] for w in segment if w.startswith("-")} <= known
        assert any(w in tables.CTL[tool] for w in segment)
    assert "--dry-run" in decision.argv


@given(
    st.sampled_from(sorted(CHECKERS)),
    st.lists(st.one_of(st.sampled_from(VOCABULARY), st.text(max_size=12)), max_size=6),
)
def test_no_argv_breaks_the_policy(tool: str, words: list[str]) -> None:
    for mode in ("read-only", "allow-write", "strict"):
        decision = check(tool, words, mode=mode, capture=True)  # type: ignore[arg-type]
        assert decision.allowed or "read-only" in decision.reason


def test_a_refusal_for_every_mode_is_not_lifted_by_allow_write() -> None:
    decision = check("ovsdb-tool", ["db-name", "not-a-database"], mode=ALLOW_WRITE)
    assert not decision.allowed


def test_spelling_of_tables_and_columns_changes_no_decision() -> None:
    for tool, *arguments in (*ALLOWED, *REFUSED):
        if tool not in tables.CTL:
            continue
        respelled = [re.sub(r"(?<=[a-zA-Z])_(?=[A-Z]|ids|vSwitch)", "-", word) for word in arguments]
        for mode in (STRICT, READ_ONLY, ALLOW_WRITE):
            before, after = check(tool, arguments, mode=mode), check(tool, respelled, mode=mode)
            assert (after.allowed, after.writes) == (before.allowed, before.writes), respelled
