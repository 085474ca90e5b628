"""The control plane's state as lines: what is wrong first, then what it was drawn from."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.i18n import N_, plural, tr
from ko_tui.render.finding import finding_lines
from ko_tui.render.lines import Line, Piece, Tone, cut, glyphs, padded, section, wrapped
from ko_tui.render.sparkline import sparkline
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.operations.members import RaftMember
    from ko_tui.backend.status.model import Health, LagPeriod, LeaderTerm, NorthdHealth, Timeline

# -- Below the tables: what had no room in them, and what their columns mean --


COLUMNS = (
    ("LAG", N_("members: log entries not committed or applied yet")),
    ("", N_("nodes: configuration changes (nb_cfg) not applied yet")),
    ("DISC", N_("lost connections to other members")),
    ("TERM", N_("Raft term: the number of the last election")),
    (N_("CONTROLLER"), N_("ovn-controller's connection to the southbound database")),
    (N_("FLOWS"), N_("OpenFlow flows in the node's br-int")),
)
_SEVERITIES = {"critical": N_("CRITICAL"), "warning": N_("WARNING"), "unknown": N_("UNKNOWN"), "info": "INFO"}


def heads(*columns: Column) -> str:
    """Headings of columns."""
    return "".join(padded(tr(title), width) for title, width in columns)


def _cells(columns: Sequence[Column], *cells: Piece) -> list[Piece]:
    """Return a row below such headings."""
    return [(padded(text, width), tone) for (_, width), (text, tone) in zip(columns, cells, strict=True)]


def agreement(health: Health, width: int) -> list[Line]:
    """Whom each member takes for the leader, when it was elected, and how its storage is: for narrow terminals."""
    pods = _pods(health, lambda member: member.status.kind == "clustered")
    if not pods:
        return []
    room = sum(size for _, size in AGREEMENT)
    name = max(12, min(max(map(len, pods)) + 1, width - 2 * room - 1))
    head = heads(
        (N_("MEMBERS"), name), (N_("NB LEADER"), 11), *AGREEMENT[1:], (N_("SB LEADER"), 11), *AGREEMENT[1:]
    )
    lines: list[Line] = []
    for pod, of in sorted(pods.items()):
        pieces: list[Piece] = [(_name(pod, name), "")]
        for database in ("nb", "sb"):
            member = of.get(database)
            pieces += (
                _member(member, AGREEMENT, bool(member.status.leader_nick)) if member else [(" " * room, "")]
            )
        lines.append(pieces)
    return section(f" {head.rstrip()}", lines)


def _pods(health: Health, test: Callable[[RaftMember], bool] = bool) -> dict[str, dict[str, RaftMember]]:
    """Return the members of each pod by their database."""
    pods: dict[str, dict[str, RaftMember]] = {}
    for database, members in health.members.items():
        for member in filter(test, members):
            pods.setdefault(member.pod, {})[database] = member
    return pods


def _name(name: str, width: int) -> str:
    return f" {cut(one_line(name), width - 1, middle=True):<{width}}"


def since(milliseconds: int | None) -> str:
    """``33 min ago``; "" when it is not known."""
    if milliseconds is None:
        return ""
    seconds = milliseconds // 1000
    if seconds >= 86400:
        return tr("{days} d ago", days=seconds // 86400)
    if seconds >= 3600:
        return tr("{hours} h ago", hours=seconds // 3600)
    if seconds >= 60:
        return tr("{minutes} min ago", minutes=seconds // 60)
    return tr("{seconds} s ago", seconds=seconds)


WIDE = 140  # columns from which each member says whom it follows, since when, and how its storage is
NARROW = 76  # columns below which a member has its role and term alone
NORTHD = 8
Column = tuple[str, int]
"""Its heading and width."""
MEMBER: tuple[Column, ...] = (
    ("ROLE", 11), ("TERM", 5), ("LAG", 5), ("DISC", 5), (N_("LEADER"), 8), (N_("ELECTED"), 11), (N_("STORAGE"), 9),
)  # fmt: skip
AGREEMENT: tuple[Column, ...] = ((N_("LEADER"), 11), (N_("ELECTED"), 11), (N_("STORAGE"), 8))
_TONES: dict[str, Tone] = {"critical": "bad", "warning": "warn", "info": "accent"}
_ROLES: dict[str, Tone] = {"leader": "good", "follower": "", "candidate": "warn"}


def headline(health: Health, *, cluster: str = "", current: bool = True) -> Line:
    """One line: well, or what is wrong first, after the name of the ``cluster``.

    What is not ``current`` is no news that one may rely on.
    """
    g = glyphs()
    severity = str(health.severity or "")
    sign, tone = {"critical": (g.bad, "bad"), "warning": (g.warn, "warn")}.get(severity, (g.ok, "good"))
    if health.unknown:
        sign = g.unknown
        tone = "warn"
    text = visible(tr(health.headline))
    if not current:
        sign = g.unknown
        tone = "warn"
        text = f"{text} - {tr('at the last query')}"
    text = tr("{name}: {text}", name=visible(cluster), text=text) if cluster else text[:1].upper() + text[1:]
    return [(f" {sign} ", tone), (text, tone)]  # type: ignore[list-item]


def health_lines(health: Health, width: int, *, cluster: str = "", current: bool = True) -> list[Line]:
    """Return all of it, what is wrong first."""
    sections = health_sections(health, width, cluster=cluster, current=current)
    return [line for lines in sections.values() for line in lines]


def health_sections(
    health: Health, width: int, *, cluster: str = "", current: bool = True
) -> dict[str, list[Line]]:
    """Return the lines of each section by its name, in their order."""
    legend: list[Line] = [[(f" {padded(tr(column), 12)}", ""), (tr(what), "dim")] for column, what in COLUMNS]
    return {
        "summary": [headline(health, cluster=cluster, current=current), _summary(health, width)],
        "timeline": timeline_lines(health.timeline, health.taken_at, width),
        "findings": [line for finding in health.findings for line in finding_lines(finding, width)],
        "unread": [line for words in health.partial for line in _unread(words, width)],
        "databases": _members(health, width),
        "control": _components(health),
        "nodes": _chassis(health, width),
        "leaders": _leases(health),
        "counts": _counts(health),
        "agreement": agreement(health, width) if width < WIDE else [],
        "legend": section(tr(" COLUMNS"), legend),
    }


def _unread(words: str, width: int) -> list[Line]:
    rows = _wrapped(tr("not queried: {words}", words=words), max(20, width - 5))
    return [[(f" {' ' if number else glyphs().unknown} {row}", "warn")] for number, row in enumerate(rows)]


def _wrapped(text: str, width: int) -> list[str]:
    return wrapped(one_line(text), width)


def _members(health: Health, width: int) -> list[Line]:
    """NB, SB and northd of each pod side by side: they fail together when a node fails."""
    northd = {one.pod: one for one in health.northd}
    pods = _pods(health)
    names = sorted({*pods, *northd})
    if not names:
        return []
    columns = MEMBER if width >= WIDE else MEMBER[:2] if width < NARROW else MEMBER[:4]
    room = sum(size for _, size in columns)
    name = min(max(map(len, names)) + 1, max(16, width - 2 * room - NORTHD - 1))
    head = heads(
        (N_("DATABASES"), name), (N_("NB ROLE"), 11), *columns[1:], (N_("SB ROLE"), 11), *columns[1:]
    )
    lines: list[Line] = []
    leaders: dict[str, set[str]] = {"nb": set(), "sb": set()}  # whom the members of a database name
    for kind, members in health.members.items():
        leaders[kind] = {m.status.leader_nick for m in members if m.status.kind == "clustered"}
    for pod in names:
        of = pods.get(pod, {})
        pieces: list[Piece] = [(_name(pod, name), "")]
        for database in ("nb", "sb"):
            pieces += _member(of.get(database), columns, len(leaders[database]) == 1)
        lines.append([*pieces, _northd(northd.get(pod))])
        told: dict[str, list[str]] = {}
        for database, m in sorted(of.items()):
            problem = m.problem or (m.storage if m.storage != "ok" else "")
            told.setdefault(problem, []).append(database.upper())
        if pod in northd:
            told.setdefault(northd[pod].problem, []).append("northd")
        for words, who in told.items():
            rows = _wrapped(f"{', '.join(who)}: {tr(words)}", max(20, width - 5)) if words else ()
            lines += [[(f"   {row}", "warn")] for row in rows]
        lines += _slow(of)
    return section(f" {head}NORTHD", lines)


def _slow(members: Mapping[str, RaftMember]) -> list[Line]:
    """Return a line that names the databases of a pod that responded slowly; none when there are none."""
    names = ", ".join(database.upper() for database, member in sorted(members.items()) if member.slow)
    return [[(f"   {tr('{names}: slow to respond', names=names)}", "dim")]] if names else []


def _northd(one: NorthdHealth | None) -> Piece:
    if one is None:
        return "-", "dim"
    if one.unreached:
        return tr("unknown"), "warn"
    tones: dict[str, Tone] = {"active": "good", "standby": ""}
    return one.state or tr("no reply"), tones.get(one.state, "bad")


def _member(member: RaftMember | None, columns: Sequence[Column], agreed: bool) -> list[Piece]:
    """Return the cells of a member. ``agreed``: its leader is known, or that of all members."""
    room = sum(width for _, width in columns)
    if member is not None and member.unreached:
        return [(padded(tr("unknown"), room), "warn")]
    if member is None or member.problem:
        return [(padded(tr("no reply") if member else "-", room), "bad" if member else "dim")]
    status = member.status
    role = status.role or status.kind
    lag = status.not_committed + status.not_applied
    cells: dict[str, Piece] = {
        "ROLE": (role, _ROLES.get(role, "warn")),
        "TERM": (str(status.term), "dim"),
        "LAG": (str(lag), "warn" if lag > 100 else ""),
        "DISC": (str(status.disconnections), "dim"),
        N_("LEADER"): (one_line(status.leader_nick) or tr("none"), "" if agreed else "bad"),
        N_("ELECTED"): (since(status.election_won_ms) if status.is_leader else "", "dim"),
        N_("STORAGE"): (
            cut(one_line(member.storage), columns[-1][1] - 1),
            "dim" if member.storage == "ok" else "warn",
        ),
    }
    return _cells(columns, *(cells[title] for title, _ in columns))


def _summary(health: Health, width: int) -> Line:
    """Everything in a line, so that it is in sight however many findings there are."""
    from ko_tui.backend.status.findings_databases import has_leader

    pieces: list[Piece] = []

    def add(name: str, words: str, well: bool) -> None:
        gap = "  " if width < NARROW else "   "
        pieces.append((f"{gap if pieces else ' '}{tr(name)} ", "dim"))
        pieces.append((tr(words), "" if well else "bad"))

    for database, members in health.members.items():
        alive = sum(not m.problem for m in members)
        leads = sum(m.status.is_leader for m in members)
        clustered = any(m.status.kind == "clustered" for m in members)
        well = 0 < alive == len(members) and (leads == 1 or not clustered)
        note = ""
        if leads != 1 and clustered:
            note = plural(leads, ", {count} leader", ", {count} leaders", none=", no leader")
        if not leads and has_leader(health, database):
            note = tr(" reachable") if clustered or not alive else ""  # the leader is among the others
        add(database.upper(), f"{alive}/{len(members)}" + note, well)
    if health.northd:
        active = sum(one.state == "active" for one in health.northd)
        paused = sum(one.state == "paused" for one in health.northd)
        add(
            "northd",
            tr("not queried")
            if not active and any(one.unreached for one in health.northd) and has_leader(health, "sb")
            else tr("{active} active", active=active)
            + (tr(", {paused} paused", paused=paused) if paused else ""),
            active == 1 and not paused,
        )
    if health.components:
        full = sum(not one.short for one in health.components)
        add(tr("components"), f"{full}/{len(health.components)}", full == len(health.components))
    if health.chassis:
        well_nodes = sum(c.well for c in health.chassis)
        add(tr("nodes"), f"{well_nodes}/{len(health.chassis)}", well_nodes == len(health.chassis))
    return pieces


def _sign(well: bool) -> Piece:
    return (f" {glyphs().ok} ", "good") if well else (f" {glyphs().bad} ", "bad")


def _components(health: Health) -> list[Line]:
    columns = ((N_("COMPONENTS"), 22), (N_("READY"), 9), (N_("RESTARTS"), 10), (N_("VERSION"), 0))
    lines: list[Line] = [
        [
            _sign(not one.short),
            *_cells(
                columns,
                (one_line(one.name), ""),
                (f"{one.available}/{one.wanted}", "bad" if one.short else ""),
                (str(one.restarts), "warn" if one.restarts else "dim"),
                (one_line(", ".join(image.rpartition(":")[2] for image in one.images)), "dim"),
            ),
        ]
        for one in health.components
    ]
    return section(f" {heads((N_('COMPONENTS'), 24), *columns[1:])}", lines)


def _chassis(health: Health, width: int) -> list[Line]:
    name = min(max((len(c.node) for c in health.chassis), default=0) + 2, 32)
    columns = ((N_("NODES"), name), (N_("TUNNEL"), 17), ("LAG", 6), (N_("CONTROLLER"), 13))
    lines: list[Line] = []
    for one in health.chassis:
        state = one.controller_state or ("" if one.well else "?")
        history = sparkline(health.series.get(f"openflow/{one.node}", ()), width - name - 52)
        cells = _cells(
            columns,
            (cut(one_line(one.node), name - 1, middle=True), ""),
            (one_line(one.tunnel_ip) or tr("no chassis"), "" if one.registered else "bad"),
            ("" if one.lag is None else str(one.lag), "warn" if (one.lag or 0) > 1 else "dim"),
            (cut(one_line(state), 12), "" if one.controller_state in ("connected", "") else "bad"),
        )
        flows = "" if one.flows is None else f"{one.flows:>9,}"
        lines.append([_sign(one.well), *cells, (flows, "dim"), (f"  {history}", "accent")])
        if one.problem:
            lines += [[(f"     {row}", "warn")] for row in _wrapped(tr(one.problem), max(20, width - 7))]
    titles = heads((N_("NODES"), name + 2), *columns[1:])
    return section(f" {titles}{' ' * (9 - cell_len(tr('FLOWS')))}{tr('FLOWS')}", lines)


def _leases(health: Health) -> list[Line]:
    lines: list[Line] = []
    for one in health.leases:
        age = tr("age unknown") if one.age is None else tr("renewed {age:.0f} s ago", age=one.age)
        late = one.age is not None and one.age > one.duration * 2
        holder: Piece = (f"{one_line(one.holder)}  ", "dim")
        lines.append([(f" {one_line(one.name):<24}", ""), holder, (tr(age), "bad" if late else "dim")])
    for endpoint in health.endpoints:
        addresses = ", ".join(map(one_line, endpoint.addresses))
        found: Piece = (addresses or tr("no endpoint"), "dim" if addresses else "bad")
        lines.append([(f" Service {one_line(endpoint.service):<16}", ""), found])
    return section(tr(" LEADERS"), lines)


def counts(health: Health) -> Iterator[tuple[str, str, str, Sequence[float]]]:
    """Yield what is counted: its name, its label, its number as text, and its values at the last queries."""
    for words, name, value in (
        (tr("logical flows"), "logical_flows", health.logical_flows),
        (tr("MAC bindings"), "mac_bindings", health.mac_bindings),
        (tr("disconnections"), "disconnections", None),
        (tr("findings"), "findings", None),
    ):
        known = health.series.get(name, ())
        if value is None and len(known) > 1:
            value = int(known[-1])
        if value is not None:
            bound = "<" if name == "logical_flows" and health.flows_estimated else ""
            yield name, tr(words), f"{bound}{value:,}", known


def _counts(health: Health) -> list[Line]:
    lines: list[Line] = [
        [(f" {padded(label, 15)}", ""), (f"{number:>9}  ", "strong"), (sparkline(values), "accent")]
        for _, label, number, values in counts(health)
    ]
    return section(tr(" COUNTS"), lines)


# -- The history of the databases as bars: who led them since when, and how far the nodes were behind --


LABEL = 13  # columns before the bars
SHORTEST = 10  # columns of a bar
LONGEST = 60
DAY = 86_400


def timeline_lines(timeline: Timeline | None, now: float, width: int) -> list[Line]:
    """Return a line for each database's leader and one for the lag; none before the second query of a cluster.

    All bars begin at the first query of the last day and end at ``now`` (time.time() seconds).
    """
    if timeline is None or timeline.began >= now:
        return []
    began = timeline.began
    led = {database: of for database, of in sorted(timeline.leaders.items()) if of}
    texts = [_since(of, began, now) for of in led.values()]
    if timeline.lags:
        texts.append(_worst(timeline.lags, now))
    room = max(SHORTEST, min(width - LABEL - 3 - max(map(cell_len, texts), default=0), LONGEST))
    bars = [
        (tr("{database} leader", database=name.upper()), _led(of, began, now, room))
        for name, of in led.items()
    ]
    if timeline.lags:
        bars.append((tr("nb_cfg lag"), _behind(timeline.lags, began, now, room)))
    return [
        [
            (f" {padded(label, LABEL - 1)}", "dim"),
            (bar, "accent"),
            (f"  {cut(text, max(0, width - LABEL - room - 3))}", ""),
        ]
        for (label, bar), text in zip(bars, texts, strict=True)
    ]


def _since(leaders: Sequence[LeaderTerm], began: float, now: float) -> str:
    last = leaders[-1]
    elections = sum(one.since > began for one in leaders if one.pod)
    name = short_name(last.pod)
    at = _clock(last.since, now)
    if not elections:
        return tr("{name} since {time}", name=name, time=at)
    one = N_("{name} since {time}, {count} election")
    many = N_("{name} since {time}, {count} elections")
    return tr(plural(elections, one, many, name=name, time=at))


def _led(leaders: Sequence[LeaderTerm], began: float, now: float, room: int) -> str:
    """Return a line with a mark at each election, and the names of the earlier leaders where there is room."""
    starts = [int(max(0.0, one.since - began) / (now - began) * (room - 1)) for one in leaders]
    bar = ""
    for one, start, end in zip(leaders, starts, [*starts[1:], room], strict=True):
        mark = glyphs().tee_left if start else ""
        name = f"{short_name(one.pod)} "
        part = f"{mark} {name}".lstrip() if len(mark) + len(name) + 2 <= end - start else mark
        bar += part[: end - start] + glyphs().heavy * (end - start - len(part))
    return bar


def _worst(lags: Sequence[LagPeriod], now: float) -> str:
    worst = max(lags, key=lambda one: one.lag)
    if not worst.lag:
        return "0"
    return tr(
        "max {lag} at {time}, {node}", lag=worst.lag, time=_clock(worst.since, now), node=one_line(worst.node)
    )


def _behind(lags: Sequence[LagPeriod], began: float, now: float, room: int) -> str:
    """Return little bars, blank where nobody asked. A lag of one or two is normal and stays low."""
    slots: list[int | None] = [None] * room
    for one in lags:
        first, last = (
            min(room - 1, max(0, int((at - began) / (now - began) * room))) for at in (one.since, one.until)
        )
        for slot in range(first, last + 1):
            slots[slot] = max(one.lag, slots[slot] or 0)
    steps = glyphs().spark
    top = len(steps) - 1
    most = max(top, *(one.lag for one in lags))
    return "".join(" " if lag is None else steps[-(-lag * top // most)] for lag in slots)


def short_name(pod: str) -> str:
    """Return the part of a pod's name that no other has: ``2kx7p``; of none that there was no leader."""
    return one_line(pod).rpartition("-")[2] or tr("no leader")


def _clock(at: float, now: float) -> str:
    """Return a time of the last day as 22:41, an older one as its date."""
    return time.strftime("%H:%M" if now - at < DAY else "%Y-%m-%d", time.localtime(at))
