"""Output of OVN and Open vSwitch in words, as ``ko-tui explain`` and the console show it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

import msgspec
from msgspec import Struct

from ko_tui.catalog import find_text, text_for
from ko_tui.errors import UsageError
from ko_tui.i18n import encode_phrase, tr
from ko_tui.ovn.explain.datapath_actions import describe_datapath_actions
from ko_tui.ovn.explain.model import ExplainedTrace, ObjectRef
from ko_tui.ovn.explain.objects import ObjectNames, object_tokens, owner_label
from ko_tui.ovn.explain.openflow import (
    ExplainedOpenFlow,
    describe_other_bridge,
    explain_openflow,
    explain_other_bridge,
    other_bridge,
)
from ko_tui.ovn.explain.openflow_release import guess_release
from ko_tui.ovn.explain.openflow_tables import openflow_table
from ko_tui.ovn.output import dump_flows, ofproto_trace
from ko_tui.ovn.output.datapath_flows import parse_dump
from ko_tui.ovn.output.ofproto_trace import OfTrace, OfVerdict
from ko_tui.ovn.output.sections import LOOKUP, NOISE, STATES, Section, diff_sides, sections, whole_log
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.ovn.packet import flow_words, read_flow
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.render.lines import BLANK, Line, glyphs, plain, points, text_lines, warnings
from ko_tui.util.escaping import visible


class Known(Struct, frozen=True):
    """What is known beside the text: the release of OVN (None: taken from the text), and names of objects."""

    version: OvnVersion | None = None
    names: ObjectNames | None = None
    objects: Mapping[str, ObjectRef] = {}  # by the addresses, ports, UUIDs and cookies in the text
    width: int = 80  # of the lines


class Explanation(Struct, frozen=True):
    """Explained output as plain values (docs/trace-json.md) and as lines; ``lines(True)`` leaves nothing out."""

    json: Callable[[], Any]
    lines: Callable[[bool], Iterable[Line]]
    headline: Line = ()
    problem: Line = ()  # the weightiest, of a state
    packet: str = ""  # in OpenFlow's spelling, of a trace
    trace: ExplainedTrace | OfTrace | None = None
    left_out: str = ""  # how much could not be read
    is_empty: bool = False  # all of it was left out


def explain_dump(section: Section, known: Known) -> Explanation | None:
    """Explain lines of ``ovs-ofctl dump-flows``; None when there are none."""
    text = section.text
    command = section.command
    dumped = [flow for flow in dump_flows.parse_dump(text) if flow.known]
    bridge = other_bridge(text, command)
    headline: Line = ()
    if bridge is None:
        version = known.version or guess_release(dumped)
        flows = list(explain_openflow(dumped, version))
    else:
        flows = list(explain_other_bridge(dumped))
        headline = [(visible(describe_other_bridge(bridge)), "strong")]

    def lines(_everything: bool) -> Iterator[Line]:
        if headline:
            yield headline
        for flow in flows:
            yield from _flow_lines(flow)
        if bridge is None:
            yield _release_line(version)

    return Explanation(lambda: [_flow_json(flow) for flow in flows], lines, headline) if flows else None


def explain_switch_trace(section: Section, known: Known) -> Explanation | None:
    """Explain an ``ofproto/trace``: the verdict, then each pass with its lookups and what the datapath does.

    Text that is none is explained when its command asked for one: it is the reason why there is none.
    """
    text = section.text
    command = section.command
    trace = ofproto_trace.parse(text)
    rules = [rule for block in trace.blocks for rule in block.rules]
    version = known.version or guess_release(rules)
    explained = explain_openflow(rules, version)
    passes = [
        (block, list(zip(block.rules, explained, strict=False)))
        for block in trace.blocks
        if block.flow or block.datapath_actions or block.rules
    ]
    headline = switch_headline(trace)
    bad = trace.verdict in (OfVerdict.DROPPED, OfVerdict.UNKNOWN)
    headline_line: Line = [(visible(headline), "bad" if bad else "good")]
    packet = next((block.flow for block in trace.blocks if block.flow), "")
    last = trace.last if trace.drop_reason == "drop" else None
    routing = last and not last.priority and "lr_in_ip_routing" in openflow_table(last.table, version).stages
    hint = find_text(f"openflow.next.{'routing' if routing else trace.drop_reason}") if bad else None

    def json() -> dict[str, Any]:
        return {
            "verdict": str(trace.verdict),
            "headline": headline,
            "outputs": trace.outputs,
            "slow_path": trace.slow_path,
            "passes": [
                {
                    "bridge": block.bridge,
                    "flow": block.flow,
                    "datapath_actions": block.datapath_actions,
                    "words": describe_datapath_actions(block.datapath_actions),
                    "flows": [
                        _flow_json(flow)
                        | {"match": rule.match, "no_match": rule.no_match, "actions": rule.actions}
                        for rule, flow in lookups
                    ],
                }
                for block, lookups in passes
            ],
        }

    def lines(everything: bool) -> Iterator[Line]:
        yield headline_line
        yield from text_lines(hint or "", indent="  ")
        yield from warnings(trace.slow_path, "  ")
        for block, lookups in passes:
            yield BLANK
            if block.recirculation:
                yield [(visible(f"recirc({block.recirculation}) {block.resumed_because}"), "dim")]
            for rule, flow in lookups:
                yield from _flow_lines(flow)
                for line in rule.lines if everything else ():
                    yield [(f"      {visible(line)}", "dim")]
            yield [(text_for("openflow.datapath"), "head")]
            yield from points(describe_datapath_actions(block.datapath_actions), "   ")
        yield BLANK
        yield _release_line(version)

    return Explanation(json, lines, headline_line, (), packet, trace) if passes or command else None


def switch_headline(trace: OfTrace) -> str:
    """One sentence: what the switch does with the packet, and why it drops it."""
    if trace.drop_reason == "no_option":
        return text_for("openflow.no_option")
    if trace.drop_reason:
        reason = switch_reason(trace)
        return tr("Dropped by Open vSwitch: {reason}.", reason=reason)
    key = "no_end" if trace.verdict is OfVerdict.UNKNOWN else str(trace.verdict)
    sentence = text_for(f"openflow.{key}", ports=", ".join(trace.outputs))
    return f"{sentence}: {trace.problem}" if trace.problem else sentence


def switch_reason(trace: OfTrace) -> str:
    """Why the switch drops the packet, as part of a sentence."""
    table = trace.last.table if trace.last is not None else 0
    return text_for(
        f"openflow.why.{trace.drop_reason}", table=table, address=trace.tunnel_to, message=trace.problem
    )


def explain_datapath(section: Section, known: Known) -> Explanation | None:
    """Explain lines of ``dpctl/dump-flows``: what packets of the last seconds matched."""
    flows = [
        (flow, describe_datapath_actions("drop" if flow.drops else flow.actions))
        for flow in parse_dump(section.text)
        if flow.known
    ]

    def json() -> list[dict[str, Any]]:
        return [
            {
                "match": flow.match,
                "actions": flow.actions,
                "words": actions,
                "packets": flow.packets,
                "bytes": flow.bytes,
                "used": flow.used,
                "source": flow.raw.strip(),
            }
            for flow, actions in flows
        ]

    def lines(_everything: bool) -> Iterator[Line]:
        for flow, actions in flows:
            seen = text_for("openflow.matches", count=f"{flow.packets:,}")
            used = f"; {text_for('openflow.never')}" if flow.used is None else ""
            yield [(visible(flow.match), "strong")]
            yield [(f"   {seen}{used}", "dim")]
            yield from points(actions, "   ")

    return Explanation(json, lines) if flows else None


def _release_line(version: OvnVersion | None) -> Line:
    """Which release's tables it was explained by."""
    if version is None:
        return [
            (
                tr(
                    "Unknown OVN release: its tables are not named. --ovn-version names one of {versions}.",
                    versions=", ".join(KNOWN),
                ),
                "warn",
            )
        ]
    return [
        (tr("Explained by the tables of OVN {version}; --ovn-version names another.", version=version), "dim")
    ]


def _meaning_lines(flow: ExplainedOpenFlow) -> Iterator[Line]:
    """Match and actions in words, and how many packets matched."""
    does = text_for("join.list").join(flow.does)
    for label, text in (("ui.if", flow.matches), ("ui.then", does)) if flow.matches else ():
        yield [(f"   {text_for(label)} ", "dim"), (visible(text), "")]
    if flow.packets is not None:
        yield [(f"   {text_for('openflow.matches', count=f'{flow.packets:,}')}", "dim")]


def _flow_lines(flow: ExplainedOpenFlow) -> list[Line]:
    """What the table of an OpenFlow flow is for, and the flow's own text."""
    made_from = f"  {text_for('openflow.cookie', cookie=flow.cookie)}" if flow.cookie else ""
    return [
        [
            (text_for("openflow.table", table=flow.table.number), "strong"),
            (f"  {visible(flow.table.title)}", "" if flow.table.known else "warn"),
            (made_from, "dim"),
        ],
        *_meaning_lines(flow),
        [(f"   {visible(flow.source)}", "dim")],
    ]


def _flow_json(flow: ExplainedOpenFlow) -> dict[str, Any]:
    return {
        "table": flow.table.number,
        "title": flow.table.title,
        "stages": list(flow.table.stages),
        "priority": flow.priority,
        "cookie": flow.cookie,
        "source": flow.source,
        **({"matches": flow.matches, "does": list(flow.does)} if flow.matches else {}),
    }


# -- Whatever people paste --


LONG = 1_000_000  # characters; a log of this length is taken as it is


def outputs(text: str) -> list[tuple[str, Section]]:
    """The outputs within pasted text, each with its kind; "" for text that ko-tui cannot explain."""
    from ko_tui.ovn.output.pasted import as_printed

    if len(text) > LONG and (whole := whole_log(text)):
        return [("state", whole)]
    found = [section for part in diff_sides(text) or (text,) for section in sections(as_printed(part))]
    return [(kind_of(section), section) for section in found]


def kind_of(section: Section) -> str:
    """Return which of ``KINDS`` explains an output, or ""."""
    from ko_tui.ovn.explain.flow_records import holds_records
    from ko_tui.ovn.explain.state.outputs import kind_of_free_text
    from ko_tui.ovn.output.ovn_trace import is_trace

    text = section.text
    command = section.command
    if section.kind in STATES:
        return "state"
    if ("), action=(" in text and "table=" in text) or holds_records(text):
        return "flows"
    if section.kind == "records" or kind_of_free_text(text):
        return "state"
    if is_trace(text):
        return "trace"
    if "Datapath actions:" in text or 'bridge("' in text or LOOKUP.search(text):
        return "ofproto"
    if ", actions:" in text and "packets:" in text:
        return "datapath"
    if "actions=" in text and any(sign in text for sign in ("table=", "table_id=", "cookie=", "priority=")):
        return "openflow"
    return "ofproto" if "ofproto/trace" in command else ""  # an error alone is explained by its command


def explain_outputs(text: str, known: Known, command: str = "") -> list[tuple[str, Section, Explanation]]:
    """Return each output within ``text`` that can be explained, with its kind.

    ``command`` printed it, where the text does not say so itself.
    """
    explained: list[tuple[str, Section, Explanation]] = []
    found = outputs(text)
    if known.version is None and diff_sides(text):  # both sides are of one release
        both = ofproto_trace.parse("\n".join(section.text for kind, section in found if kind == "ofproto"))
        rules = [rule for block in both.blocks for rule in block.rules]
        known = msgspec.structs.replace(known, version=guess_release(rules) if rules else None)
    for kind, section in found:
        section = msgspec.structs.replace(section, command=section.command or command)
        if explanation := KINDS[kind](section, known) if kind else None:
            explained.append((kind, section, explanation if kind == "trace" else _named(explanation, known)))
        elif line := NOISE.sub("", section.text).strip().partition("\n")[0][:60]:
            unread = Explanation(
                list, lambda _: (), left_out=tr("Not explained: {line!r} ...", line=line), is_empty=True
            )
            explained.append(("", section, unread))
    return explained if any(kind for kind, _, _ in explained) else []


def _named(explanation: Explanation, known: Known) -> Explanation:
    """Return it with the objects that a line speaks of behind that line, where it names them first."""

    def lines(everything: bool) -> Iterator[Line]:
        unnamed = dict(known.objects)
        for line in explanation.lines(everything):
            found: dict[str, list[str]] = {}
            for word in filter(unnamed.__contains__, object_tokens(plain(line))):
                found.setdefault(owner_label(unnamed.pop(word)), []).append(word)
            named = "; ".join(f"{', '.join(words)}: {name}" for name, words in found.items())
            yield [*line, (visible(f"  [{named}]"), "name")] if found else line

    return msgspec.structs.replace(explanation, lines=lines) if known.objects else explanation


def _trace(section: Section, known: Known) -> Explanation:
    from ko_tui.ovn.explain.model import to_json
    from ko_tui.ovn.explain.trace import explain_trace
    from ko_tui.ovn.output.ovn_trace import parse
    from ko_tui.render.trace.stages import explained_trace_lines
    from ko_tui.render.trace.verdict import verdict_line

    explained = explain_trace(parse(section.text), version=known.version, names=known.names)
    return Explanation(
        lambda: to_json(explained),
        lambda everything: explained_trace_lines(explained, known.width, everything=everything),
        verdict_line(explained),
        packet=explained.trace.flow,
        trace=explained,
    )


def _flows(section: Section, known: Known) -> Explanation | None:
    from ko_tui.ovn.explain.flow import explain_lines
    from ko_tui.ovn.explain.flow_records import TruncatedJsonError
    from ko_tui.ovn.explain.model import flow_json
    from ko_tui.render.flows.logical import flow_lines

    try:
        flows = list(explain_lines(section.text, version=known.version))
    except TruncatedJsonError as error:
        raise UsageError(
            tr("{error}.", error=error), tr("Give the whole output of ovn-sbctl --format=json.")
        ) from error
    left_out = sum("), action=(" in line for line in section.text.splitlines()) - len(flows)
    if not flows and left_out <= 0:
        return None
    return Explanation(
        lambda: [flow_json(flow) for flow in flows],
        lambda everything: (line for flow in flows for line in flow_lines(flow, everything=everything)),
        left_out=tr("Skipped: {count} lines that are not complete flows.", count=left_out)
        if left_out > 0
        else "",
        is_empty=not flows,
    )


def _state(section: Section, known: Known) -> Explanation | None:
    """Explain what ``show``, a list command, cluster/status or a log prints."""
    from ko_tui.ovn.explain.state.outputs import explain_state
    from ko_tui.render.explain.state import state_lines

    state = explain_state(section.text, section.kind, section.command)
    if state is None:
        return None
    lines = state_lines(state)
    as_json = lambda: msgspec.to_builtins(state, enc_hook=encode_phrase)  # noqa: E731
    return Explanation(as_json, lambda _: lines, lines[0], problem=lines[1] if state.problems else ())


KINDS: dict[str, Callable[[Section, Known], Explanation | None]] = {
    "trace": _trace,
    "flows": _flows,
    "state": _state,
    "openflow": explain_dump,
    "ofproto": explain_switch_trace,
    "datapath": explain_datapath,
}
"""How each kind of output is explained."""


# -- Several outputs in one text: the verdicts first, each with its packet, then each output in full --


Explained = tuple[str, Section, Explanation]
_PASSES = (Verdict.DELIVERED, Verdict.REPLIED)


def explained_lines(text: str, known: Known, command: str = "") -> list[Line]:
    """Return what ``command`` printed in words, then what could not be read; [] when it cannot be explained."""
    explained = explain_outputs(text, known, command)
    left_out = text_lines(*(one.left_out for _, _, one in explained), tone="warn")
    return [*several_lines([one for one in explained if not one[2].is_empty], text), *left_out]


def several_lines(explained: Sequence[Explained], text: str, everything: bool = False) -> Iterator[Line]:
    """Where the outputs of a text disagree, the verdict of each and what it is of, then each output in full."""
    if len(explained) < 2:
        yield from (line for _, _, only in explained for line in only.lines(everything))
        return
    head = text_lines(
        tr(
            "This is a diff of two traces, without the tables that both have. For whole traces: "
            "ko-tui explain A --compare B"
        )
        if diff_sides(text)
        else ""
    )
    head += text_lines(*disagreements(explained), tone="bad", indent=f"{glyphs().warn} ")
    titles = [visible(_title(*one)) for one in explained]
    has_trace = any(explanation.trace for _, _, explanation in explained)
    verdicts = [
        one.problem or one.headline or [(titles[n], "strong")] for n, (_, _, one) in enumerate(explained)
    ]
    for n, verdict in sorted(
        enumerate(verdicts), key=lambda each: {"bad": 0, "warn": 1}.get(each[1][0][1], 2)
    ):
        if has_trace or explained[n][2].problem:
            head.append([(f"{n + 1}. ", ""), *verdict])
            head += [[(f"   {titles[n]}", "dim")]] if titles[n] != plain(verdict) else []
    yield from head
    for number, (title, (_, _, explanation)) in enumerate(zip(titles, explained, strict=True), 1):
        yield from [BLANK] if number > 1 or head else ()
        yield [(f"=== {number}. {title}", "head")]
        yield from (line for line in explanation.lines(everything) if plain(line) != title)


def several_json(explained: Sequence[Explained]) -> dict[str, Any]:
    """The same as plain values (docs/trace-json.md)."""
    return {
        "schema": 1,
        "disagreements": disagreements(explained),
        "sections": [
            {
                "kind": kind,
                "command": section.command,
                "packet": explanation.packet,
                "headline": plain(explanation.headline),
                "explanation": explanation.json(),
            }
            for kind, section, explanation in explained
        ],
    }


def disagreements(explained: Sequence[Explained]) -> list[str]:
    """A sentence for each ofproto/trace that ends otherwise than the ovn-trace of the same packet before it."""
    from ko_tui.ovn.explain.state.contradictions import find_contradictions

    found = list(find_contradictions(section for _, section, _ in explained))
    logical: ExplainedTrace | None = None
    for _, _, explanation in explained:
        trace = explanation.trace
        if isinstance(trace, ExplainedTrace):
            logical = trace
        elif isinstance(trace, OfTrace) and logical is not None:
            if _same_packet(logical.trace.flow, explanation.packet):
                found += _disagreement(logical, trace)
            logical = None
    return found


def _disagreement(logical: ExplainedTrace, switch: OfTrace) -> list[str]:
    if logical.verdict in _PASSES and switch.verdict is OfVerdict.DROPPED:
        return [
            tr(
                "OVN delivers the packet, but Open vSwitch on the sender's node drops it: {reason}.",
                reason=switch_reason(switch),
            )
        ]
    if logical.verdict is not Verdict.DROPPED or switch.verdict not in (OfVerdict.OUTPUT, OfVerdict.TUNNEL):
        return []
    # The egress pipeline runs on the receiver's node: behind a tunnel, or behind the bridge of an underlay.
    bridges = {rule.bridge for block in switch.blocks for rule in block.rules}
    there = any(one.stage is not None and "_out_" in one.stage.name for one in logical.outcomes)
    has_left = switch.verdict is OfVerdict.TUNNEL or len(bridges) > 1
    return (
        []
        if there and has_left
        else [
            tr(
                "OVN drops the packet, but Open vSwitch on the sender's node sends it on: its flows are "
                "out of date, or the connection is known there."
            )
        ]
    )


def _same_packet(a: str, b: str) -> bool:
    """Whether two packets have the same addresses; ports are often left out of one."""
    (_, first) = read_flow(a)
    (_, second) = read_flow(b)
    names = ("nw_src", "nw_dst", "ipv6_src", "ipv6_dst")
    return all(first.get(name, "") == second.get(name, "") for name in names)


def _title(kind: str, section: Section, explanation: Explanation) -> str:
    """What printed the output, and its packet or the command."""
    name = plain(explanation.headline) if kind == "state" else text_for(f"several.{kind}")
    packet = flow_words(explanation.packet)
    return f"{name}: {packet}" if packet else section.command or name
