"""The permissions that ko-tui needs, as Kubernetes objects, and an admission policy made from the allow lists.

RBAC can say who may exec, not what: exec into the Open vSwitch or CNI container is as good as root on its node. The
ValidatingAdmissionPolicy closes that gap for a group of users: the API server then lets through only what ko-tui
itself would run read-only.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ko_tui.backend.guard import tables
from ko_tui.backend.guard.tables import FIXED, PINGER, PINGER_OPTIONS
from ko_tui.backend.source import (
    KUBE_OVN_KINDS,
)
from ko_tui.util.files import fill_manifests

Profile = Literal["read-only", "capture", "operator"]
PROFILES: tuple[Profile, ...] = ("read-only", "capture", "operator")
Object = dict[str, Any]
# Kinds of kubeovn.io that ko-tui shows beside those that diagnose looks for.
OTHER_KINDS = ("router-lb-rules", "bgp-confs", "evpn-confs", "dnsnameresolvers")


def rbac_objects(profile: Profile, *, namespace: str = "kube-system", group: str = "") -> list[Object]:
    """Return roles, bindings to ``group`` (default ``ko-tui:<profile>``) and, except for the operator, the
    ValidatingAdmissionPolicy on ``pods/exec`` with its binding (Kubernetes 1.30+)."""
    group = group or f"ko-tui:{profile}"
    lines = [*read_only_lines(), *([capture_line()] if profile == "capture" else [])]
    *roles, for_operator, policy, binding = fill_manifests(
        Path(__file__).with_suffix(".yaml"),
        name=f"ko-tui-{profile}",
        namespace=namespace,
        group=group,
        kinds=[*(kind.plural for kind in KUBE_OVN_KINDS.values()), *OTHER_KINDS],
        is_member=f"{cel_string(group)} in request.userInfo.groups",
        is_known=" || ".join(map(_one_of, lines)),
    )
    if profile != "operator":
        return [*roles, policy, binding]
    next(one for one in roles if one["kind"] == "Role")["rules"] += for_operator
    return roles


def _one_of(line: Line) -> str:
    """Return the CEL test for one line. Testing for the program first avoids the cost of the long expressions."""
    match = f"variables.line.matches({cel_string(line.expression)})"
    programs = ", ".join(cel_string(p) for p in line.programs)
    return f"(variables.words.exists(w, w in [{programs}]) && {match})" if programs else match


def cel_string(text: str) -> str:
    """Return a CEL string literal, raw where the text allows it."""
    if "'" not in text and "\n" not in text:
        return f"r'{text}'" if "\\" in text else f"'{text}'"
    escaped = text.replace("\\", "\\\\").replace("'", "\\'").replace("\n", "\\n")
    return f"'{escaped}'"


def rbac_yaml(profile: Profile, *, namespace: str = "kube-system", group: str = "") -> str:
    """Return the objects as one YAML stream for ``kubectl apply -f -``."""
    import yaml

    head = (
        f"# Permissions of ko-tui, profile {profile}.\n"
        "# Note: exec into the openvswitch or cni-server container is as good as root on its node. Without the\n"
        "# admission policy, ko-tui's read-only mode guards against mistakes, not against the user.\n"
    )
    resources = rbac_objects(profile, namespace=namespace, group=group)
    return head + "---\n".join(yaml.safe_dump(o, sort_keys=False, width=100_000) for o in resources)


# -- The allow lists as regular expressions over a whole argv --
# The words of the argv are joined by SEPARATOR, which no word may hold. The expressions are RE2's, match whole lines,
# and are written from the same tables as the client's checks, by another way: tests hold the two together.
# ``query`` of the ovsdb tools is left to the client: a transaction is no regular language.

SEPARATOR = "\x1f"
_S = r"\x1f"
_WORD = r"[^\x1f-][^\x1f]*"  # a word that looks like no option
_ARGUMENTS = rf"({_S}{_WORD})*"
_TIMEOUT = rf"(timeout{_S}-k{_S}2{_S}[0-9]{{1,6}}(\.[0-9]{{1,6}})?{_S})?"
_NETNS = rf"(nsenter{_S}--net=/(var/)?run/netns/[A-Za-z0-9_-][A-Za-z0-9._-]*{_S})?"


def _any(words: Iterable[str]) -> str:
    return "(" + "|".join(sorted(re.escape(w).replace(r"\-", "-").replace(r"\/", "/") for w in words)) + ")"


def _options(table: Mapping[str, str | None], *, apart: bool = True) -> str:
    """Return the expression for one option behind a separator, in each spelling that the policy accepts. ``apart``: its
    value may also be the next word."""
    flags = [name for name, pattern in table.items() if pattern is None]
    parts = [_any(flags)] if flags else []
    by_pattern: dict[str, list[str]] = {}
    for name, pattern in table.items():
        if pattern is not None:
            by_pattern.setdefault(pattern, []).append(name)
    for pattern, names in by_pattern.items():
        pattern = pattern.replace(r"\d", "[0-9]")
        long = [n for n in names if n.startswith("--")]
        if pattern.startswith("|"):
            parts.append(f"{_any(names)}(=({pattern[1:]})?)?")
            continue
        if apart:
            parts.append(f"{_any(names)}{_S}({pattern})")
        if long:
            parts.append(f"{_any(long)}=({pattern})")
    return f"({_S}({'|'.join(parts)}))"


def _ctl(tool: str) -> str:
    """Return the expression for commands with their own options, chained by ``--``, behind the tool's options."""
    own = tables.OPTIONS["ovs-vsctl"] if tool == "ovs-vsctl" else tables.OPTIONS["ctl"]
    by_options: dict[frozenset[str], list[str]] = {}
    for command, options in tables.CTL[tool].items():
        by_options.setdefault(options, []).append(command)

    def commands(*, first: bool) -> str:
        alternatives = []
        for options, names in by_options.items():
            table = {o: tables.OPTIONS["ctl-command"][o] for o in sorted(options)}
            before = f"{_options(table, apart=False)}*" if table else ""
            if first:  # "--" may stand between the tool's options and it
                before = f"{_options({**own, **table})}*({_S}--{before})?"
            rows = [n for n in names if n in ("list", "find", "get")]
            others = [n for n in names if n not in rows]
            if others:
                alternatives.append(f"{before}{_S}{_any(others)}{_ARGUMENTS}")
            for name in rows:
                word = r"[^\x1f@-][^\x1f]*" if name == "get" else _WORD
                alternatives.append(f"{before}{_S}{name}{_S}{tables.NAME}({_S}{word})*")
        return "(" + "|".join(alternatives) + ")"

    return f"{tool}{commands(first=True)}({_S}--{commands(first=False)})*"


def _anywhere(program: str, table: Mapping[str, str | None], *words: str) -> str:
    """Return the expression for ``words`` in order, with options before, between and behind them."""
    option = f"{_options(table)}*"
    return program + option + "".join(f"{_S}{word}{option}" for word in words)


def _more(table: Mapping[str, str | None], word: str = _WORD) -> str:
    return f"({_S}{word}|{_options(table)})*"


def _appctl() -> list[str]:
    own = {name: value for name, value in tables.OPTIONS["appctl"].items() if name not in ("-t", "--target")}
    options = f"{_options(own)}*"
    expressions = []
    for daemon, commands in tables.APPCTL.items():
        socket = tables.DAEMONS[daemon].replace(r"\d", "[0-9]")
        path = rf"(/var)?/run/(ovn|openvswitch)/{socket}\.ctl"
        target = rf"{_S}(-t{_S}|--target{_S}|--target=)({daemon}|{path})"
        head = f"(ovs|ovn)-appctl{options}{target}{options}"
        if daemon == "ovs-vswitchd":
            head = f"(ovs-appctl{options}|{head})"
        by_flags: dict[str, list[str]] = {}
        for command in commands:
            if command in tables.COMMANDS["appctl-bare"]:
                by_flags.setdefault("", []).append(command)
            elif command == "ofproto/trace":
                flags = f"{_options(tables.APPCTL_FLAGS[command])}*"
                # A packet in hex would have side effects: a flow holds some character that hex does not.
                flow = r"[^\x1f-][^\x1f]*[^0-9A-Fa-f\s\x1f][^\x1f]*|[^0-9A-Fa-f\s\x1f-][^\x1f]*"
                ends = f"{flags}({_S}{tables.BRIDGE}{flags})?{_S}({flow}){flags}"
                by_flags.setdefault(ends, []).append(command)
            else:
                flags_table = tables.APPCTL_FLAGS.get(command)
                by_flags.setdefault(_more(flags_table) if flags_table else _ARGUMENTS, []).append(command)
        tails = [f"{_any(names_)}{rest}" for rest, names_ in sorted(by_flags.items())]
        expressions.append(f"{head}{_S}({'|'.join(tails)})")
    return expressions


def _rest() -> list[str]:
    ofctl = tables.OPTIONS["ovs-ofctl"]
    dpctl = tables.OPTIONS["ovs-dpctl"]
    client = tables.OPTIONS["ovsdb-client"]
    shown = tables.COMMANDS["ovs-dpctl"] - {"show"}
    datapath = tables.DATAPATH
    return [
        _anywhere("ovs-ofctl", ofctl, _any(tables.COMMANDS["ovs-ofctl"]), tables.BRIDGE) + _more(ofctl),
        _anywhere("ovs-dpctl", dpctl, _any(shown)) + _more(dpctl),
        _anywhere("ovs-dpctl", dpctl, "show") + _more(dpctl, datapath),
        _anywhere("ovsdb-client", client, _any(tables.COMMANDS["ovsdb-client"] - {"query"}))
        + f"({_S}{tables.OVSDB_SERVER})?"
        + _more(client, tables.NAME),
        _anywhere(
            "ovsdb-tool",
            tables.OPTIONS["ovsdb-tool"],
            _any(tables.COMMANDS["ovsdb-tool"] - {"query"}),
            tables.OVSDB_FILE,
        )
        + _more(tables.OPTIONS["ovsdb-tool"], tables.OVSDB_FILE),
        f"{_any(tables.ABOUT_TOOLS)}{_S}{_any(tables.COMMANDS['about'])}",
        f"({_anywhere('ovn-trace', tables.OPTIONS['ovn-trace'], _WORD)}"
        f"|{_anywhere('ovn-trace', tables.OPTIONS['ovn-trace'], _WORD, _WORD)})",
    ]


def _fixed() -> list[str]:
    expressions = []
    for entry in FIXED:
        words = [f"({w})" if re.escape(w) != w else w for w in entry.words]
        line = _S.join(words).replace(r"\d", "[0-9]")
        expressions.append(_NETNS + line if entry.in_pods else line)
    options = "|".join(PINGER_OPTIONS).replace(r"\d", "[0-9]")
    expressions.append(f"{PINGER}({_S}({options}))*{_S}--mode=job({_S}({options}))*")
    return expressions


class Line(Struct, frozen=True):
    """``expression`` matches the whole line of an argv; one of ``programs`` is then among its words."""

    expression: str
    programs: tuple[str, ...] = ()


def read_only_lines() -> list[Line]:
    """Return one expression per tool or fixed command. An argv may run when one of them matches all of it."""
    lines = [Line(_ctl(tool), (tool,)) for tool in tables.CTL]
    lines += [Line(expression, ("ovs-appctl", "ovn-appctl")) for expression in _appctl()]
    lines += [Line(expression, ("sh",) if expression.startswith("sh") else ()) for expression in _fixed()]
    lines += [Line(expression) for expression in _rest()]
    return [Line(f"^{_TIMEOUT}{line.expression}$", line.programs) for line in lines]


def capture_line() -> Line:
    """Return the expression for tcpdump, in the container's own network or in a pod's."""
    return Line(f"^{_TIMEOUT}{_NETNS}tcpdump{_more(tables.OPTIONS['tcpdump'])}$", ("tcpdump",))
