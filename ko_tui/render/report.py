"""Results of commands as lines: checks, measurements, members of a database, who reaches a destination."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import split_port
from ko_tui.render.lines import (
    BLANK,
    Line,
    Piece,
    Tone,
    glyphs,
    padded,
    table_lines,
    text_lines,
    with_unknown,
)
from ko_tui.render.status.health import finding_lines
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.cluster.pods import Database
    from ko_tui.backend.finding import Finding
    from ko_tui.backend.operations.members import RaftMember
    from ko_tui.backend.operations.perf.model import PerfResult
    from ko_tui.backend.reach.reachability import Reach

MANY = 5  # places that may have the same result in a line each


def report_lines(
    checks: Sequence[Finding], width: int, *, well: bool, keys: bool = False, in_order: bool = False
) -> list[Line]:
    """Checks, the most serious first unless ``in_order``. Many places with the same result are one.

    Those that are ok are listed only with ``well``; else the first line counts them and names the option (or with
    ``keys`` the key) that lists them.
    """
    from ko_tui.backend.finding import PASSED, RANK, Severity

    shown = [c for c in checks if well or c.severity is not Severity.OK]
    places: defaultdict[Finding, list[str]] = defaultdict(list)
    if not in_order:
        shown.sort(key=lambda c: (RANK[c.severity], c.key, c.object))
    for check in shown:
        places[replace(check, object="")].append(check.object)
    lines: list[Line] = []
    if hidden := len(checks) - len(shown):
        how = (
            N_("{hidden} more passed (v: show them)")
            if keys
            else N_("{hidden} more passed (--all lists them)")
        )
        lines.append([(f" {glyphs().ok} {tr(how, hidden=hidden)}", "good")])
    for check, objects in places.items():
        texts = [tr(" on {place}", place=place) if place else "" for place in objects]
        if len(objects) > MANY and not well:
            names = ", ".join(objects[:3])
            texts = [" " + tr("{count:,} places ({alike} and others)", count=len(objects), alike=names)]
        elif objects[0] and objects[0] in f"{check.title} {check.evidence}":
            texts = [""]
        for where in texts:
            if check.severity in PASSED:
                sign = glyphs().ok if check.severity is Severity.OK else " "
                tone: Tone = "good" if check.severity is Severity.OK else "dim"
                title = visible(f"{tr(check.title)}{where}  ")
                severity = f" {sign} {padded(tr(str(check.severity)), 8)}"
                lines.append([(severity, tone), (title, ""), (visible(tr(check.evidence)), "dim")])
            else:
                lines += finding_lines(check, width, where)
    return lines


# -- Throughput and latency --


def result_lines(result: PerfResult) -> list[Line]:
    """Each section with its problems, then how long lost leaders were felt."""
    from ko_tui.backend.operations.perf.units import row_cells

    lines: list[Line] = []
    for section in result.sections:
        source = section.source
        target = section.target
        title = tr("{heading}: {source} to {target}", heading=section.title, source=source, target=target)
        lines.append([(visible(title), "strong")])
        rows = [row_cells(section, row) for row in section.rows]
        if rows:
            lines += table_lines([*map(tr, rows[0])], [[*row.values()] for row in rows], right=True)
        for row in section.rows:
            problems = (tr("  {size} bytes: {problem}", size=row.size, problem=each) for each in row.problems)
            lines += text_lines(*problems, tone="warn")
    lines += text_lines(*(recovery.text() for recovery in result.recoveries))
    problem = tr("Not finished: {problem}", problem=result.problem) if result.problem else ""
    return lines + text_lines(problem, tone="bad")


# -- The members of one OVN database, a row each, so that what they disagree on is in sight --

ROOMY = 120  # columns from which on names are not cut
MEMBER_HEADINGS = ("node", "pod", "id", "role", "term", "leader", "log", "behind", "storage", "state")


def member_lines(database: Database, members: Sequence[RaftMember], width: int) -> list[Line]:
    """A table of the members for ``width`` columns, then what is wrong with which of them."""
    from ko_tui.backend.cluster.pods import SCHEMA
    from ko_tui.backend.operations.members import describe_unreached, missing_servers

    silent = tr(describe_unreached(members))
    problems: defaultdict[str, list[str]] = defaultdict(list)
    for member in members:
        if not member.well:
            status = member.status
            problems[tr(member.problem or status.status or status.kind)].append(member.pod)
    notes = [f"{', '.join(pods)}: {what}" for what, pods in problems.items()]
    if not any(m.unreached for m in members):  # else those that were not asked may be these
        notes += [
            tr("server {nick} at {at} does not respond", nick=nick, at=at)
            for nick, at in missing_servers(members).items()
        ]
    rows = [_member_cells(member, width >= ROOMY) for member in members]
    title: Line = [(SCHEMA[database], "strong"), (f"  {silent}" if silent else "", "warn")]
    table = table_lines([tr(name) for name in MEMBER_HEADINGS], rows, gap=1)
    return [title, *table, *text_lines(*notes, tone="warn", indent="  ")]


def _member_cells(member: RaftMember, roomy: bool) -> tuple[str, ...]:
    from ko_tui.backend.operations.members import REMOVED

    status = member.status
    other: str = "removed" if member.problem == REMOVED else "unknown" if member.unreached else status.kind
    other = N_("no reply") if other == "silent" else other
    return (
        member.node if roomy else member.node[:18],
        member.pod if roomy else f"…{member.pod[-5:]}",
        status.nick,
        status.role or other,
        str(status.term or ""),
        status.leader_nick,
        f"{status.log_first}-{status.log_next}" if status.log_next else "",
        str(status.not_applied + status.not_committed) if status.kind == "clustered" else "",
        member.storage,
        tr("ok" if member.well else "?" if member.unreached else "bad"),
    )


# -- Who reaches a destination: the result for each source, and for all of them by their reason --


def reach_state(one: Reach) -> Piece:
    """Whether one source reaches the destination: yes, partly, no or unknown."""
    g = glyphs()
    if one.reached:
        return f"{g.ok} {tr('yes')}", "good"
    if one.reached is None:
        return f"{g.unknown} {tr('unknown')}", "warn"
    return (f"{g.warn} {tr('partly')}", "warn") if one.partly else (f"{g.bad} {tr('no')}", "bad")


def reach_reason(one: Reach) -> str:
    """Why not, with the endpoints that are not reached; "" when all are."""
    if not one.missed or not one.partly:
        return tr(one.why)
    own = [end for end in one.missed if split_port(end)[0] in one.source.ips]
    missed = [tr("itself") if end in own else end for end in one.missed]
    return tr("not to {missed}: {why}", missed=", ".join(missed), why=one.why)


def reach_summary(found: Sequence[Reach], *, brief: bool = False) -> str:
    """Return how many can connect, and for how many that is unknown; ``brief`` tells it only when it is all of them."""
    count = sum(one.reached is True for one in found)
    unknown = sum(one.reached is None for one in found)
    words = tr("{count:,} of {count2:,} can connect", count=count, count2=len(found))
    if not brief and (partly := sum(one.partly for one in found)):
        words = tr("{text}, {count:,} partly", text=words, count=partly)
    return words if brief and unknown < len(found) else with_unknown(words, unknown, len(found))


def reach_groups(found: Sequence[Reach]) -> list[list[Reach]]:
    """Return the sources in groups with the same result and reason."""
    groups: dict[tuple[Piece, str], list[Reach]] = {}
    for one in found:
        groups.setdefault((reach_state(one), reach_reason(one)), []).append(one)
    return list(groups.values())


def _sentence(text: str) -> str:
    """Return a text with its full stop."""
    return text if not text or text.endswith((".", "。")) else tr("{text}.", text=text)


def reach_lines(found: Sequence[Reach], most: int) -> list[Line]:
    """How many reach it, then the sources of each result and reason; ``most`` of them by name."""
    well = all(one.reached for one in found)
    lines: list[Line] = [[(_sentence(tr(reach_summary(found))), "good" if well else "strong")]]
    for group in reach_groups(found):
        state = reach_state(group[0])
        why = reach_reason(group[0])
        names = [one.source.short_key for one in group]
        more = tr(" and {count} more (--all)", count=len(names) - most) if len(names) > most else ""
        lines += [BLANK, [state, (f"  {len(names):,}  ", "strong"), (visible(_sentence(why)), "")]]
        lines.append([(f"  {visible(', '.join(names[:most]))}{more}", "")])
    return lines
