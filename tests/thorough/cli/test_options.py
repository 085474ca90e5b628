"""No option is ignored in any mode: it has an effect, or it is refused with an error that names it.

The options come from the parser, so a new one is tried in every mode of its command. A mode is a command line.
"""

import io
import json
import re
import shlex
from collections.abc import Iterator
from contextlib import closing, redirect_stdout
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from typing import BinaryIO

import pytest
import time_machine

from ko_tui.app import run
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import check_query
from ko_tui.backend.commands.query_fields import query_fields
from ko_tui.cli.entry import main
from ko_tui.cli.frontend import TerminalFrontend
from ko_tui.cli.parser import parse_screen_args
from ko_tui.command_list import QUERIES
from ko_tui.errors import KoError, UsageError
from ko_tui.screens.frame.prompt.command_routes import find_route
from ko_tui.syntax.global_options import COMMON_OPTIONS, GlobalOption
from ko_tui.syntax.query_loader import load_query
from ko_tui.syntax.query_parser import CommandLineParser, ParsedCommand
from tests.support.folders import FIXTURES
from tests.support.holes import HOLE
from tests.support.saved import ON_MODEL
from tests.unit.outputs.recording import NOW

PASTED = FIXTURES / "pasted"
TRACE = "trace default/client default/server icmp"
PACKET = (
    'inport == "client.default" && eth.src == 06:bf:a7:86:78:ad && eth.dst == 9a:64:e3:be:4a:ba && '
    "ip4.src == 10.16.0.10 && ip4.dst == 10.96.0.100 && ip.ttl == 64 && tcp.dst == 80"
)
VALUES = {
    "trace --compare": "default/server prod/api tcp 80",
    "trace --backend": "10.16.0.99:80",
    "trace --ct": "est,rpl",
    "trace --datapath": "join",
    "trace --microflow": PACKET,
    "trace --batch": "-",
    "explain --text": "reg0[1]",
    "explain --match": "tcp.dst == 22",
    "explain --action": "reg0[2] = 1; next;",
    "explain --against": "tcp.dst == 80",
    "explain --stage": "lr_in_ip_routing",
    "explain --ovn-version": "22.03",
    "explain --compare": str(PASTED / "ko-trace-ct-new.txt"),
    "pods --selector": "app=web",
    "pods --field-selector": "spec.nodeName=kube-ovn-worker",
    "pods --subnet": "join",
    "drops --for": "1s",
    "drops --node": "kube-ovn-worker",
    "changes --since": "1m",
    "snapshot --connection": "client server icmp",
    "snapshot --nodes": "kube-ovn-worker",
}
"""The value to try for an option. Without one, it gets each of its choices, or 7."""

MODES = [
    "status",
    "status --shallow",
    "status --watch",
    "status -o prometheus",
    "why vpc2/tenant-b",
    "why default/client",
    "why svc/default/empty",
    "why subnet/join",
    "why 10.16.0.200",
    "why default/client default/server icmp",
    TRACE,
    f"{TRACE} --raw",
    f"{TRACE} --reply",
    f"{TRACE} --plan",
    f"{TRACE} --ovs",
    f"{TRACE} --compare 'default/server default/client icmp'",
    f"trace --microflow '{PACKET}'",
    f"trace --microflow '{PACKET}' --raw",
    "trace --batch -",
    "explain reg0[7]",
    f"explain {PASTED / 'ko-trace-receiver-drops.txt'}",
    f"explain {PASTED / 'ko-trace-receiver-drops.txt'} --compare {PASTED / 'gateway-snat.txt'}",
    "explain logs",
    "explain --match 'reg8[16] == 1'",
    "explain --match 'reg8[16] == 1' --check",
    "explain --match 'tcp.dst == 80' --against 'ip4 && tcp.dst == 22'",
    "explain --action 'reg8[16] = 1;'",
    "pods",
    "pods --by node",
    "pods -o name",
    "whois subnets",
    "drops",
    "drops --node kube-ovn-worker2",
    "changes",
    "nb status",
    "nb dbstatus",
    "sb status",
    "sb dbstatus",
    "diagnose all",
    "diagnose node kube-ovn-worker",
    "diagnose subnet ovn-default",
    "diagnose IPPorts tcp-10.16.0.11-80",
    "env-check",
    "tuning check",
    "acl-sample decode 200",
    "snapshot show",
    "rbac",
    "rbac --explain",
    "preflight",
    "config",
]
"""These run on the demo, each also with ``--json``."""

CAPTURE = "--also --count --seconds --snaplen --interface --direction --macs --hex --time"
LOG = "--output --force --output-dir --concurrency --max-bytes --item-timeout"
LIVE_MODES = {
    "follow client server": "--for --probe",
    "drops --watch": "--interval --all --node --all-nodes",
    "drops --for 1s": "--interval --all --node --all-nodes",
    "nb kick a1b2": "--dry-run",
    "sb kick a1b2": "--dry-run",
    "nb backup": "--force",
    "sb backup": "--force",
    "nb restore": "--resume --abort --status --seconds --dry-run --source-node --uncommitted",
    "nb restore nb.db": "--seconds --dry-run --uncommitted",
    "nb restore --resume": "--seconds --dry-run",
    "nb restore --abort": "--seconds --dry-run",
    "nb restore --status": "",
    **{f"log {part}": LOG for part in ("kube-ovn", "ovn", "ovs", "linux", "all")},
    "tcpdump client": f"{CAPTURE} --write",
    "tcpdump client -w a.pcap": f"{CAPTURE} --force",
    **{
        f"tuning {action}-{module} centos7": ""
        for action in ("install", "local-install", "remove")
        for module in ("fastpath", "stt")
    },
    "reload": "--seconds",
    "acl-sample listen --node n1": "",
    "snapshot save a.kosnap": "--redact --no-redact --nodes --connection --force",
    "snapshot save a.kosnap --connection 'client server'": "--redact --no-redact --nodes --probe --force",
    "cleanup": "--busy",
}
"""These need a cluster, so they are not run here. Each has the options that it uses, and must refuse the others.

As in tcpdump, the options for the printed lines are accepted with ``-w -``.
"""

ACCEPTED = {
    "it only stops lines from being folded, and these need no folding": [("*", "-o wide")],
    "the output is JSON already": [("trace --batch *", "-o json"), ("explain * --against *", "-o json")],
    "the output has all details already": [
        ("why *--json", "--all"),
        ("why 10.*", "--all"),
        ("trace --microflow *", "--verbose"),
        ("drops *--json", "--all"),
        ("diagnose *--json", "--all"),
        ("explain *--json", "--all"),
        ("explain reg*", "--all"),
        ("explain logs*", "--all"),
        ("env-check --json", "--all"),
        ("tuning check --json", "--all"),
    ],
    "the output has no headings, and kubectl accepts it too": [
        ("pods -o name", "--no-headers"),
        ("pods *--json", "--no-headers"),
    ],
    "this mode reads no nodes or pods anyway": [
        ("trace *--raw*", "--ovn-only"),
        ("trace *--reply*", "--ovn-only"),
        ("trace *--plan*", "--ovn-only"),
        ("trace --*", "--ovn-only"),
    ],
    "a snapshot is always traced locally, and gets no packets": [
        ("trace *", "--engine local"),
        ("diagnose *", "--no-probes"),
    ],
    "it is the default": [("rbac*", "--read-only"), ("config", "--defaults")],
    "the messages of logs mean the same in every release": [("explain logs*", "--ovn-version *")],
    "these inputs mean the same in both releases": [("explain *--[ca][hgo]*", "--ovn-version *")],
    "the demo has too few nodes for a sample": [("status*", "--all-nodes"), ("drops*", "--all-nodes")],
    "the demo has no metric that needs the nodes": [("status -o prometheus", "--shallow")],
    "a match is valid in every table; the table must exist": [("explain --match * --check*", "--stage *")],
    "the nodes of the demo agree with OVN": [("trace * --compare * --json", "--ovn-only")],
    "it is the state of the request, which arrives in either": [("trace * --reply*", "--ct *")],
    "the demo has no output for these checks": [("env-check", "--all"), ("tuning check", "--all")],
}
"""Why an option is accepted although the output stays the same, with patterns of the modes and options."""


class OneRound(Cancel):
    """Ends a command that repeats at its first pause, and prints the length of that."""

    def wait(self, seconds: float) -> bool:
        print("pause", seconds)
        self.cancel()
        return True


class Recorder(TerminalFrontend):
    """Prints notes with the result, and has one request of ``--batch`` as its input."""

    def note(self, text: str) -> None:
        print(text)

    detail = note

    @property
    def stdin(self) -> BinaryIO:
        return io.BytesIO(json.dumps({"microflow": PACKET}).encode())


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as cluster:
        yield cluster


@pytest.fixture(autouse=True)
def surroundings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs" / "ovn-controller.log").write_text((FIXTURES / "log_reports.txt").read_text())
    monkeypatch.chdir(tmp_path)
    with time_machine.travel(NOW, tick=False):
        yield


@cache
def parser_of(name: str) -> CommandLineParser:
    return CommandLineParser(name)


def parse(line: str) -> ParsedCommand:
    name, *words = shlex.split(line)
    return parser_of(name).parse_command([], words)


def options_for(mode: str) -> Iterator[str]:
    """Yield each option of a command that a mode lacks, with its value."""
    command = parse(mode)
    for field in query_fields(type(command.query)):
        if field.flags and getattr(command.query, field.name) == field.default:
            flag = next(flag for flag in field.flags if flag.startswith("--"))
            if field.value_type is bool:
                yield flag
            else:
                values = field.choices or [VALUES.get(f"{command.name} {flag}", "7")]
                yield from (shlex.join([flag, value]) for value in values if value != field.default)
    if not command.query.output_format:
        yield from (f"-o {name}" for name in command.query.output_formats)


def is_refused(mode: str, option: str, session: SessionOptions) -> bool:
    """Return whether an option is refused, by an error that names it."""
    try:
        check_query(parse(f"{mode} {option}").query, session)
    except UsageError as error:
        return bool(re.search(rf"(?<![\w-]){option.split()[0]}(?![\w-])", f"{error.what} {error.next_step}"))
    return False


def output(line: str, cluster: Cluster) -> str:
    """Return all that a command prints, or its error."""
    command = parse(line)
    query = command.query
    with redirect_stdout(io.TextIOWrapper(printed := io.BytesIO(), write_through=True)) as stream:
        frontend = Recorder(QUERIES[command.name], query, cluster.options, "")
        try:
            result = query.run(cluster, OneRound(), frontend)
            if not query.streams:
                frontend.show(result)
        except KoError as error:
            print(error)
    stream.detach()
    return re.sub(r'ms"?: [\d.]+|\d+ ms', "", printed.getvalue().decode())


def is_accepted(mode: str, option: str) -> bool:
    pairs = (pair for pairs in ACCEPTED.values() for pair in pairs)
    return any(fnmatchcase(mode, modes) and fnmatchcase(option, options) for modes, options in pairs)


def with_json(modes: list[str]) -> list[str]:
    takes_json = [
        mode
        for mode in modes
        if "json" in load_query(QUERIES[mode.split()[0]]).output_formats
        and not re.search(" -o | --raw", mode)
    ]
    return [*modes, *(f"{mode} --json" for mode in takes_json)]


def short(mode: str) -> str:
    return mode.replace(f"{PASTED}/", "").replace(PACKET, "...")


def test_each_action_of_each_command_is_a_mode() -> None:
    commands = [parse(mode) for mode in (*MODES, *LIVE_MODES)]
    for name, entry in QUERIES.items():
        fields = query_fields(load_query(entry))
        queries = [command.query for command in commands if command.name == name]
        assert queries or not fields or entry.group is None, name
        for field in fields:
            if field.choices and not field.flags:
                assert {getattr(query, field.name) for query in queries} == set(field.choices)


@pytest.mark.sample(cases=3)
@pytest.mark.usefixtures("marked_holes")
@pytest.mark.parametrize("mode", with_json(MODES), ids=short)
def test_each_option_has_an_effect_or_is_refused(demo: Cluster, mode: str) -> None:
    check_query(parse(mode).query, demo.options)
    plain = output(mode, demo)
    outputs = {
        option: output(f"{mode} {option}", demo)
        for option in options_for(mode)
        if not is_refused(mode, option, demo.options) and not is_accepted(mode, option)
    }
    assert [option for option, text in outputs.items() if text == plain] == []
    assert not outputs or output(mode, demo) == plain, "any two runs differ"
    assert HOLE not in "".join((plain, *outputs.values()))


@pytest.mark.parametrize("mode", LIVE_MODES)
def test_a_live_mode_refuses_the_options_that_it_does_not_use(mode: str) -> None:
    live = SessionOptions(mode="allow-write")
    check_query(parse(mode).query, live)
    taken = {option.split()[0] for option in options_for(mode) if not is_refused(mode, option, live)}
    assert taken - {"-o"} == set(LIVE_MODES[mode].split())


@pytest.mark.parametrize("mode", ["status", "pods", "changes", "drops", "tcpdump client", TRACE])
def test_a_screen_gets_each_option_or_leaves_the_command_to_its_output(mode: str) -> None:
    route = find_route(parse(mode))
    ignored = [option for option in options_for(mode) if find_route(parse(f"{mode} {option}")) == route]
    assert route and set(ignored) <= {"--watch"}  # a screen always refreshes


USED_WITH_A_SNAPSHOT = {
    "--namespace": "a command that does not use it prints a note",
    "--all-namespaces": "it undoes -n",
    "--snapshot": "it names the other database",
    "--allow-write": "it changes the advice of a refusal",
    "--read-only-strict": "it blocks probes",
    "--yes": "it answers a question, if there is one",
    "--kube-ovn-namespace": "it selects saved pods",
    "--central-namespace": "it selects saved pods",
    "--history": "it adds earlier changes",
    "--timeout": "it ends the command",
    "--lang": "it translates",
    "--config": "it names the settings",
}


@pytest.mark.parametrize("option", COMMON_OPTIONS, ids=lambda option: option.flag)
def test_a_global_option_is_used_with_a_snapshot_or_named(
    option: GlobalOption, capsys: pytest.CaptureFixture[str]
) -> None:
    if option.flag not in USED_WITH_A_SNAPSHOT:
        main([ON_MODEL, option.flag, *["7"] * option.takes_value, "explain", "reg0"])
        assert option.flag in capsys.readouterr().err
    assert not (option.is_for_live and option.flag in USED_WITH_A_SNAPSHOT)


def test_strict_mode_overrides_write_access_with_a_note(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--allow-write", "--read-only-strict", "rbac", "--explain"]) == 0
    assert "--allow-write" in capsys.readouterr().err


@pytest.mark.parametrize("line", ["--yes x", "--command pods --dashboard"])
def test_the_terminal_ui_refuses_what_it_would_ignore(line: str) -> None:
    with pytest.raises(UsageError, match=line.split()[0]):
        run(parse_screen_args(["--demo", *line.split()]))
