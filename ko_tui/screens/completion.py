"""What can follow ``:``: names of commands, then what their arguments may be."""

from __future__ import annotations

import shlex
import tomllib
from collections.abc import Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from subprocess import DEVNULL, PIPE, STDOUT, Popen
from typing import TYPE_CHECKING

from ko_tui.backend.cluster.lookup import service_ports
from ko_tui.backend.cluster.tool_calls import TOOLS
from ko_tui.catalog import read_texts
from ko_tui.i18n import N_, current_language, tr
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.render.highlight import Syntax
from ko_tui.render.lines import Line
from ko_tui.screens.command_words import option_names, split_words
from ko_tui.screens.registry import commands_here
from ko_tui.screens.trace.fields import BY_NAME, NAMED_PORTS
from ko_tui.util.files import own_program
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command, by_colon
from ko_tui.widgets.prompt import Completer, PromptLine

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.screens.worker import WorkerScreen

# -- Names for completion, asked once a session: endpoints, nodes, switches, routers, contexts --


def names_of(kind: str, session: Session, cancel: Cancel) -> list[str]:
    """Return the names of a kind, as they are typed; of a datapath that of its logical switch or router."""
    if kind == "datapath":
        return [d.name for d in session.datapaths().value]
    if kind == "context":
        from ko_tui.backend.kube.kubeconfig import load_kubeconfig

        return list(load_kubeconfig(session.options.kubeconfig or None).contexts)
    ends = session.inventory(cancel=cancel).endpoints
    if kind == "node":
        return [e.name for e in ends if e.kind == "node"]
    if kind == "namespace":
        return sorted({e.namespace for e in ends if e.namespace})
    return [e.key for e in ends]


def learn(screen: WorkerScreen, kind: str) -> None:
    """Query the names of a kind once per session; a failed query is not repeated."""
    known = screen.ko.completion_names
    asked = screen.ko.requested_names
    name = "endpoint" if kind == "trace" else kind
    if name not in ("endpoint", "node", "datapath", "context", "namespace") or name in known or name in asked:
        return
    if kind == "context" and screen.ko.reopen is None:  # without a kubeconfig there is nothing to offer
        return
    asked.add(name)

    def arrived(names: list[str]) -> None:
        known[name] = names
        screen.query_one(PromptLine).offer_again()

    screen.run_task(f"names-{name}", partial(names_of, name), arrived)


MAX_CHOICES = 200
PROTOCOLS = ("tcp", "udp", "icmp", "sctp", "arp request", "nd")


def completer(screen: WorkerScreen, file_suffixes: Sequence[str] = ()) -> Completer:
    """Return the completer for the command line opened on ``screen``, which saves files of these suffixes."""
    commands = [command for _, command in commands_here(screen) if command.colon]

    def complete(text: str) -> Sequence[tuple[str, str]]:
        name, space, words = text.lstrip().partition(" ")
        if not space:
            spoken_names = [word for word in WORDS if name and word.startswith(name)]
            return [
                (
                    f"{c.colon[0]} " if c.usage else c.colon[0],
                    f"{tr(c.summary.rpartition(': ')[2])}  {c.usage}".strip(),
                )
                for c in sorted(commands, key=lambda c: c.colon[0])
                if any(word.startswith(name) for word in c.colon)
            ] + [(f"{word} ", tr(PRINTED.get(word, N_("as with kubectl ko")))) for word in spoken_names]
        command = by_colon(name, commands)
        if command is None:
            return spoken(screen, text)
        if command.complete == "file":
            form = next(filter(words.endswith, file_suffixes), "")
            others = [f for f in file_suffixes if words and f != form]
            return [(f"{name} {words.removesuffix(form)}{f}", "file") for f in (*others, form) if others]
        before, _, last = text.rpartition(" ")
        if options := option_names(command.id.removeprefix("go."), last):
            return [(f"{before} {option} ", "option") for option in options]
        learn(screen, command.complete)
        return [(f"{name} {rest}", what) for rest, what in arguments(screen, command, words)] or (
            [(text, command.usage)] if command.usage and not words else []
        )

    return complete


def spoken(screen: WorkerScreen, text: str) -> Sequence[tuple[str, str]]:
    """Return the arguments of a tool, as the console completes them."""
    mode, words = place_of(text) or ("", "")
    return completions(text, screen.ko.completion_names) if mode == "console" and words == text else ()


def _ports_of(screen: WorkerScreen, destination: str, protocol: str) -> dict[int, str]:
    """Return the ports that the destination serves, each with its name; unless it is a Service then the common ones."""
    inventory = screen.session.cache.peek("inventory") if screen.session is not None else None
    ends = inventory.value.endpoints if inventory is not None else ()
    named = (port for end in ends if end.key == destination for port in service_ports(end))
    served = {port.number: port.name for port in named if port.protocol == protocol}
    common = {} if served and destination.startswith("svc/") else NAMED_PORTS
    return served | {number: name for name, number in common.items() if number not in served}


def arguments(screen: WorkerScreen, command: Command, words: str) -> list[tuple[str, str]]:
    """Return the completions of a command's arguments, each with what it is."""
    known = screen.ko.completion_names
    before, _, last = words.rpartition(" ")
    lead = f"{before} " if before else ""
    if command.complete == "trace":
        parts = before.split()
        if len(parts) < 2:
            return [(lead + n, ("from", "to")[len(parts)]) for n in fitting(known.get("endpoint", []), last)]
        from ko_tui.backend.trace.request import SETTINGS

        name, sign, value = last.partition("=")
        if sign:
            chosen = BY_NAME.get(name.replace("-", "_"))
            choices = chosen.choices if chosen is not None else ()
            return [(f"{lead}{name}={c}", "setting") for c in choices if c.startswith(value) and c != "auto"]
        named = [(f"{lead}{s.option}=", "setting") for s in SETTINGS if s.option.startswith(last)]
        if any(p in PROTOCOLS for p in parts[2:]):
            return named
        return [(lead + p, "protocol") for p in PROTOCOLS if p.startswith(last)] + named
    if "reach" in command.colon and before not in ("", "--from"):
        if before.count(" "):  # behind destination and protocol
            ports = _ports_of(screen, *before.split()[:2])
            return [(f"{lead}{n}", name) for n, name in ports.items() if str(n).startswith(last)]
        return [(lead + p, "protocol") for p in TRANSPORTS if p.startswith(last)]
    if command.complete == "theme":
        return [(n, "theme") for n in fitting(["ansi", *sorted(screen.app.available_themes)], words)]
    if command.complete == "datapath" and len(before.split()) == 1 and not last.startswith("/"):
        return [(lead + n, "stage") for n in fitting(known.get(f"stage {before}") or stage_names(), last)]
    if command.complete and before in ("", "--from"):
        return [(lead + n, command.complete) for n in fitting(known.get(command.complete, []), last)]
    return []


def stage_names() -> list[str]:
    """Return the stages of every release, for a datapath that was not opened yet."""

    return list(read_texts("ovn/stages"))


def fitting(names: Sequence[str], typed: str) -> list[str]:
    """Return names that begin with what was typed, then those that contain it."""
    typed = typed.lower()
    first = [n for n in names if n.lower().startswith(typed)][:MAX_CHOICES]
    if len(first) < MAX_CHOICES and typed:
        chosen = set(first)
        first += [n for n in names if typed in n.lower() and n not in chosen][: MAX_CHOICES - len(first)]
    return first


# -- What can be typed in the console: tools, nodes, subcommands, options, tables, columns, bridges and d --


# Tables that people ask for most come first.
FIRST: dict[str, tuple[str, ...]] = {
    "nbctl": ("ACL", "Load_Balancer", "Logical_Router", "Logical_Switch", "Logical_Switch_Port", "NAT", "Port_Group"),
    "sbctl": ("Chassis", "Datapath_Binding", "Logical_Flow", "MAC_Binding", "Multicast_Group", "Port_Binding"),
    "vsctl": ("Bridge", "Interface", "Open_vSwitch", "Port"),
}  # fmt: skip
BRIDGE = "br-int"  # OVN's own, on every node
DAEMONS = ("ovs-vswitchd", "ovsdb-server", "ovn-controller")
WITH_BRIDGE = frozenset({"list-ports", "list-ifaces", "port-to-br", "get-controller", "get-fail-mode"})
_DATAPATH = regex(r"^(ls|lr|lsp|lrp|acl|qos|lflow)-|dump-flows$|count-flows$|show$")
WATCH = "watch"
SPOKEN = regex(r"^(?:kubectl[ -]ko|ko-tui)\s+")  # as the same words are typed in a shell
Names = Mapping[str, Sequence[str]]  # of "node", "datapath" and "bridge NODE", as far as they are known
Candidate = tuple[str, str]


def completions(text: str, names: Names) -> list[Candidate]:
    """Return the completions of a console line, each with what it is."""
    before, _, last = text.rpartition(" ")
    watched = f"{before} ".startswith(f"{WATCH} ")
    words = before.split()[watched:]
    if columns := _columns_option(words, last):
        # The tools take options before the command (ovn-nbctl(8)).
        tool = TOOLS.get(words[0])
        at = 2 if tool is not None and tool.place == "node" else 1
        lines = [(" ".join([*words[:at], option, *words[at:]]), what) for option, what in columns]
    else:
        found = [(word, what) for word, what in _next(words, names) if _fits(word, last)]
        lines = [(" ".join([*words, word]), what) for word, what in found]
        if not before and _fits(WATCH, last):
            lines.append((WATCH, N_("repeat a command and mark changes")))
    return [(f"{WATCH} {line}" if watched else line, what) for line, what in lines]


def node_of(text: str) -> str:
    """Return the node that a line names, once it is complete; "" for tools that need none."""
    words = text.split(" ")[:-1]
    if words[:1] == [WATCH]:
        words = words[1:]
    tool = TOOLS.get(words[0]) if words else None
    return words[1] if tool is not None and tool.place == "node" and len(words) > 1 else ""


def _fits(word: str, last: str) -> bool:
    return word.lower().startswith(last.lower()) and word != last


def _next(words: list[str], names: Names) -> list[Candidate]:
    """Return what can follow these words."""
    from ko_tui.backend.guard import tables as allowed

    if not words:
        return [(word, tool.program) for word, tool in TOOLS.items()]
    tool = TOOLS.get(words[0])
    if tool is None:
        return []
    rest = words[1:]
    node = ""
    daemon = "ovs-vswitchd"
    if tool.place == "node":
        if not rest:
            return [(name, "node") for name in names.get("node", ())]
        node = rest.pop(0)
    if tool.word == "appctl" and "-t" in rest:
        at = rest.index("-t")
        if at + 1 == len(rest):
            return [(name, "daemon") for name in DAEMONS]
        daemon = rest[at + 1]
        del rest[at : at + 2]
    command, *arguments = [word for word in rest if not word.startswith("-")] or [""]
    database = tool.program in allowed.CTL
    if not command:
        others = {
            "ofctl": allowed.COMMANDS["ovs-ofctl"],
            "dpctl": allowed.COMMANDS["ovs-dpctl"],
            "appctl": allowed.APPCTL.get(daemon, ()),
        }
        known = sorted(allowed.CTL[tool.program] if database else others[tool.word])
        options = [("--columns=", N_("only these columns; before list or find"))] if database else []
        first = [("-t", N_("another daemon"))] if tool.word == "appctl" else []
        return [*first, *((name, "command") for name in known), *options]
    if database and command in ("list", "find", "get"):
        if not arguments:
            return tables(tool.word)
        columns = _tables().get(tool.word, {}).get(arguments[0], ())
        if command == "find":
            return [(f"{column}=", "column") for column in columns]
        return [(column, "column") for column in columns if command == "get" and len(arguments) > 1]
    takes_bridge = command in WITH_BRIDGE if tool.word == "vsctl" else tool.word == "ofctl"
    if not arguments and (takes_bridge or (tool.word == "appctl" and daemon == "ovs-vswitchd")):
        return [(name, "bridge") for name in names.get(f"bridge {node}", (BRIDGE,))]
    if not arguments and database and tool.word != "vsctl" and _DATAPATH.search(command):
        return [(name, N_("switch or router")) for name in names.get("datapath", ())]
    return []


@cache
def _tables() -> dict[str, dict[str, list[str]]]:
    """Return the columns of each table of each tool's database."""
    text = Path(__file__).with_name("database_tables.toml").read_text()
    return {
        tool: {table: columns.split() for table, columns in tables.items()}
        for tool, tables in tomllib.loads(text).items()
    }


def tables(word: str) -> list[Candidate]:
    """Return the tables of a tool's database, the most used first."""
    known = _tables().get(word, {})
    first = [name for name in FIRST.get(word, ()) if name in known]
    return [(name, "table") for name in (*first, *(n for n in known if n not in first))]


def _columns_option(words: list[str], last: str) -> list[Candidate]:
    """Complete ``--columns=name,po`` with the columns of the table named before it, else of any."""
    option, sign, typed = last.partition("=")
    if option != "--columns" or not sign or not words:
        return []
    kept, comma, begun = typed.rpartition(",")
    known = _tables().get(words[0], {})
    named = [known[w] for w in words if w in known]
    columns = sorted({c for table in (named or known.values()) for c in table})
    return [(f"{option}={kept}{comma}{c}", "column") for c in columns if _fits(c, begun)]


def language_of(words: Sequence[str]) -> Syntax:
    """Return the language in which the output of a call is highlighted."""
    text = " ".join(words)
    if "lflow-list" in text or (words[1:2] == ["dump-flows"] and words[0] == "sbctl"):
        return "flow"
    if "dump-flows" in text or "ofproto/trace" in text or "dump-conntrack" in text:
        return "openflow"
    return "plain"


# -- The words of ``kubectl ko``, typed behind ``:``: the place here that does what they ask for, and its --


_OPERATIONS = ("diagnose", "env-check", "reload", "perf", "tuning", "log", "cleanup", "snapshot")
_ALL = frozenset({"diagnose all", "tuning check", "logs all"})  # what an operation does by itself
_DATABASES = ("nb", "sb")
PRINTED: dict[str, str] = {
    "why": tr("Show why a pod has no network: POD"),
    "whois": tr("Show who has an address or a name: ADDRESS"),
    "fix": tr("Show which objects to change so that it connects: SOURCE DESTINATION"),
    "when": tr("Show since when it works or not, and by which change: SOURCE DESTINATION"),
    "follow": tr("Show where real packets are lost: SOURCE DESTINATION"),
    "ovn-trace": tr("as with kubectl ko"),
    "acl-sample": tr("Show which policy a sample is from: SAMPLE"),
    "rbac": tr("Show the permissions that ko-tui needs"),
    "preflight": tr("Check what your user may do"),
    "config": tr("Show the configuration"),
}
WORDS = (*_DATABASES, *TOOLS, *_OPERATIONS, *PRINTED)


def printed(line: str, session: Session, cancel: Cancel) -> list[Line]:
    """Return what ``ko-tui LINE`` prints for the cluster that is open; it may not change the cluster."""
    options = shlex.split(session.options.add_cluster_flags("ko-tui "))[1:]
    options += ["--read-only-strict"] if session.options.mode == "strict" else []
    # argparse takes --allow for --allow-write
    words = [word for word in split_words(line) if not word.startswith("--allo")]
    command = [*own_program(), f"--lang={current_language()}", *options, *words]
    process = Popen(command, stdin=DEVNULL, stdout=PIPE, stderr=STDOUT, encoding="utf-8")
    cancel.on_cancel(process.terminate)
    lines: list[Line] = [[(text, "")] for text in process.communicate()[0].splitlines()]
    note: Line = [(tr("This command shows the cluster as it is now, not at the earlier time."), "warn")]
    return [note, *lines] if session.is_past else lines


def place_of(line: str) -> tuple[str, str] | None:
    """Return mode and arguments for a command of kubectl ko; None for any other.

    ``nb kick ab12`` -> ("operations", "kick nb ab12")"""
    line = SPOKEN.sub("", line.strip())
    word, _, rest = line.partition(" ")
    rest = rest.strip()
    if word in TOOLS:
        return "console", line
    if word in _DATABASES:
        action, _, named = rest.partition(" ")
        if action in ("", "status", "dbstatus"):
            return "status", ""
        return "operations", f"{action} {word} {named}".strip()
    if word not in _OPERATIONS:
        return None
    name = "logs" if word == "log" else word
    if word == "snapshot":
        rest = f"{rest} ".removeprefix("save ").strip()
    asked = f"{name} {rest}".strip()
    return "operations", name if asked in _ALL else asked
