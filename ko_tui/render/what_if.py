"""What a change would do: who loses and who gains connections."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from difflib import unified_diff
from typing import TYPE_CHECKING, Any, NamedTuple

from ko_tui.catalog import text_for
from ko_tui.i18n import join, plural, tr
from ko_tui.render.lines import BLANK, Line, Tone, glyphs, text_lines
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.reach.comparison import NetworkComparison, PortRange
    from ko_tui.backend.reach.reachability import Reach
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.backend.what_if.repairs import Repair

FEW = 6  # endpoints that are listed by name; of more, the namespaces are
LAST_PORT = 65535
_SIGNS: dict[str, tuple[str, Tone]] = {"lost": ("-", "bad"), "gained": ("+", "good"), "moved": ("~", "warn")}


class _Entry(NamedTuple):
    """The same change for all pairs of ``sources`` and ``destinations``; ``way`` is that of moved connections."""

    sources: frozenset[Endpoint]
    destinations: frozenset[Endpoint]
    traffic: str
    kind: str
    way: str


def comparison_lines(result: NetworkComparison, *, everyone: bool = False) -> list[Line]:
    """A summary, then each endpoint that is concerned; with ``everyone`` all are listed by name."""
    notes = [*text_lines(*result.selected), *text_lines(*result.notes, tone="warn")]
    entries = _entries(result)
    refused = text_lines(
        *result.refused,
        *[tr("The other objects of the file take effect:")] * bool(result.refused),
        tone="bad",
    )
    if not entries:
        return [*refused, [(tr("No connection changes."), "good")], *notes]
    count = {kind: sum(map(_pairs, (e for e in entries if e.kind == kind))) for kind in _SIGNS}
    parts = [
        plural(
            count["lost"],
            "{count:,} pair loses connections",
            "{count:,} pairs lose connections",
            none="no pair loses connections",
        ),
        plural(
            count["gained"],
            "{count:,} pair gains connections",
            "{count:,} pairs gain connections",
            none="no pair gains connections",
        ),
    ]
    if count["moved"]:
        parts.append(plural(count["moved"], "{count:,} pair is rerouted", "{count:,} pairs are rerouted"))
    summary = tr(join("; ", parts))
    lines: list[Line] = [*refused, [(f"{summary[:1].upper()}{summary[1:]}.", "strong")], *notes]
    most = len(result.ends) if everyone else FEW
    subjects: dict[frozenset[Endpoint], list[tuple[bool, _Entry]]] = {}
    for entry in entries:
        called = len(entry.destinations) <= len(entry.sources)
        subjects.setdefault(entry.destinations if called else entry.sources, []).append((called, entry))
    order = list(_SIGNS)
    for subject, changes in sorted(subjects.items(), key=lambda s: all(e.kind != "lost" for _, e in s[1])):
        lines += [BLANK, [(visible(_names(subject, most)), "name")]]
        for called, entry in sorted(changes, key=lambda c: (order.index(c[1].kind), not c[0], -_pairs(c[1]))):
            others = entry.sources if called else entry.destinations
            words = _words(entry, called, len(others - subject if len(subject) == 1 else others))
            text = tr("{change} ({traffic}): ", change=words, traffic=entry.traffic)
            sign, tone = _SIGNS[entry.kind]
            lines.append([(f"  {sign} ", tone), (text, ""), (visible(_names(others, most)), "")])
    return lines


def _words(entry: _Entry, called: bool, count: int) -> str:
    if entry.kind == "moved":
        if any(end.kind == "service" for end in entry.destinations):
            return tr("is balanced to {endpoints}", endpoints=entry.way)
        return tr("is reached by next hop {hop}" if called else "sends to next hop {hop}", hop=entry.way)
    if called:
        if entry.kind == "lost":
            return plural(count, "loses {count:,} caller", "loses {count:,} callers")
        return plural(count, "gains {count:,} caller", "gains {count:,} callers")
    if entry.kind == "lost":
        return plural(
            count, "no longer reaches {count:,} destination", "no longer reaches {count:,} destinations"
        )
    return plural(count, "now reaches {count:,} destination", "now reaches {count:,} destinations")


def _entries(result: NetworkComparison) -> list[_Entry]:
    """Return the effects with as few entries as say the same."""
    found: dict[tuple[Any, ...], list[PortRange]] = {}
    for effect in result.effects:  # of a Service, each port has outcomes of its own
        way = effect.after if effect.kind == "moved" else ""
        way = tr("{hop} without SNAT", hop=way) if way and effect.before.startswith(f"{way} (SNAT") else way
        found.setdefault((effect.sources, effect.destinations, effect.kind, way), []).extend(effect.traffic)
    entries = [
        _Entry(
            frozenset(ones),
            frozenset(others),
            traffic_text(sorted({*traffic}), ones[0], others[0]),
            kind,
            way,
        )
        for (ones, others, kind, way), traffic in found.items()
    ]
    return _joined(_joined(entries, "sources"), "destinations")


def _joined(entries: Iterable[_Entry], field: str) -> list[_Entry]:
    """Return the entries with those as one that differ in this field only."""
    joined: dict[Hashable, _Entry] = {}
    for entry in entries:
        key = tuple(value for name, value in entry._asdict().items() if name != field)
        ends: Any = {field: getattr(entry, field) | getattr(joined.get(key), field, frozenset())}
        joined[key] = entry._replace(**ends)
    return list(joined.values())


def _pairs(entry: _Entry) -> int:
    return len(entry.sources) * len(entry.destinations) - len(entry.sources & entry.destinations)


def _names(ends: Iterable[Endpoint], most: int) -> str:
    """Return names, or of many endpoints the namespaces and how many are in each."""
    names = sorted(
        tr("{prefix} (outside)", prefix=e.name) if e.kind == "address" else e.short_key for e in ends
    )
    if len(names) <= most:
        return ", ".join(names)
    places = (end.namespace or tr("nodes" if end.kind == "node" else "addresses") for end in ends)
    spaces = sorted(Counter(places).items(), key=lambda s: (-s[1], s[0]))
    shown = [f"{space} ({count:,})" for space, count in spaces[:most]]
    rest = len(spaces) - most
    more = plural(rest, "and {count:,} more namespace", "and {count:,} more namespaces") if rest > 0 else ""
    return f"{', '.join(shown)} {tr(more)}".rstrip()


def traffic_text(ranges: Sequence[PortRange], source: Endpoint, destination: Endpoint) -> str:
    """Return ``TCP 80, UDP 53``, ``all traffic except TCP 80``, and the IP version where the other differs."""
    families = {r.family for r in ranges}
    texts = {family: _of_family([r for r in ranges if r.family == family]) for family in sorted(families)}
    shared = {family for family in (4, 6) if source.ip(family) and destination.ip(family)}
    if len(set(texts.values())) == 1 and families == shared:
        return next(iter(texts.values()))
    return join("; ", [tr("{traffic} over IPv{family}", family=f, traffic=text) for f, text in texts.items()])


def _of_family(ranges: Sequence[PortRange]) -> str:
    named = [_range(str(r.protocol), r.low, r.high) for r in ranges]
    others = []
    if {r.protocol for r in ranges} == {"tcp"} and all(r.low == r.high for r in ranges):
        return tr("{ports}", ports=", ".join(named))
    for protocol in ("tcp", "udp"):
        after = 1
        for r in sorted(ranges):
            if r.protocol == protocol:
                if after < r.low:
                    others.append(_range(protocol, after, r.low - 1))
                after = r.high + 1
        if after <= LAST_PORT:
            others.append(_range(protocol, after, LAST_PORT))
    if not any(r.protocol == "icmp" for r in ranges):
        others.append("ICMP")
    if not others:
        return tr("all traffic")
    if len(others) < len(named) or (len(others) == 1 and len(named) > 1):
        return tr("all traffic except {ports}", ports=", ".join(others))
    return tr("{ports}", ports=", ".join(named))


def _range(protocol: str, low: int, high: int) -> str:
    if protocol == "icmp":
        return "ICMP"
    if (low, high) == (1, LAST_PORT):
        return protocol.upper()
    return f"{protocol.upper()} {low}" if low == high else f"{protocol.upper()} {low}-{high}"


# -- Repairs of a lost connection --


def repair_lines(
    request: TraceRequest, found: Reach, repairs: Sequence[Repair], aimed: Callable[[str], str]
) -> list[Line]:
    """Return why a connection is lost; then each repair with its side effects, and its objects with the change."""
    from ko_tui.backend.what_if.edits import owner_of

    packet = shlex.quote(request.line())
    if found.reached:
        real = text_for("what_if.repair.real", command=aimed(f"ko-tui follow {packet}"))
        return [
            [(f"{glyphs().ok} {tr(text_for('what_if.repair.works'))}", "good")],
            *text_lines(real, tone="dim"),
        ]
    sign = glyphs().unknown if found.reached is None else glyphs().bad
    lines = text_lines(f"{sign} {tr(found.why)}", tone="warn" if found.reached is None else "bad")
    if not repairs:
        trace = text_for("what_if.repair.trace", command=aimed(f"ko-tui trace {packet}"))
        return [*lines, *text_lines(text_for("what_if.repair.none"), *found.next_steps, trace)]
    for number, repair in enumerate(repairs, 1):
        first = repair.edits[0]
        names = ", ".join(map(str, repair.edits))
        verb = "remove" if first.remove else "change" if first.thing.spec else "create"
        lines += [
            BLANK,
            *text_lines(text_for(f"what_if.repair.{verb}", number=number, names=names), tone="head"),
        ]
        lines += _side_effect_lines(repair, only=len(repairs) > 1 and not repairs[1].exact)
        for edit in repair.edits:
            if owner := owner_of(edit.thing):
                source = tr(
                    "{name} is managed by {owner}: change its source.", name=edit.thing.key, owner=owner
                )
                lines += text_lines(source, tone="warn")
            if edit.remove:
                by_hand = tr("No Kubernetes object has it. To remove it: {command}", command=edit.command)
                lines += [BLANK, *text_lines(by_hand)]
            else:
                lines += [BLANK, *_diff_lines(*edit.texts()), *_patch_lines(edit.command)]
    number = next((n for n, repair in enumerate(repairs, 1) if not any(e.command for e in repair.edits)), 0)
    command = aimed(f"ko-tui fix {packet} --manifest {number} > repair.yaml")
    more = tr("The cluster was not changed. To save a repair for review: {command}", command=command)
    return [*lines, BLANK, *text_lines(more if number else text_for("what_if.repair.unchanged"), tone="dim")]


def _side_effect_lines(repair: Repair, *, only: bool) -> list[Line]:
    """Return what else a repair does. ``only`` is whether all other repairs have side effects."""
    notes = text_lines(*repair.result.notes, tone="warn")
    if repair.exact:
        clean = text_for("what_if.repair.only" if only else "what_if.repair.clean")
        return [*text_lines(clean, tone="good"), *notes]
    lines = text_lines(*[text_for("what_if.repair.breaks")] * repair.breaks, tone="bad")
    if repair.opened or (repair.selects and not repair.others):
        lines += text_lines(text_for("what_if.repair.wide"), tone="warn")
    overrides = (text_for("what_if.repair.overrides", name=name) for name in repair.overrides)
    lines += text_lines(*repair.selects, *overrides, tone="warn")
    return [*lines, *(comparison_lines(repair.result) if repair.others else notes)]


def _patch_lines(command: str) -> list[Line]:
    return text_lines(text_for("what_if.repair.patch", command=command)) if command else []


def _diff_lines(before: str, after: str) -> list[Line]:
    """Return what is added to a text and removed, with the lines around it."""
    tones: dict[str, Tone] = {"+": "good", "-": "bad"}
    changes = list(unified_diff(before.splitlines(), after.splitlines(), lineterm=""))[2 if before else 3 :]
    rest: Line = [(f" {glyphs().ellipsis}", "dim")]
    return [rest if line[:1] == "@" else [(visible(line), tones.get(line[:1], ""))] for line in changes]
