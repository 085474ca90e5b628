"""Render the members of both databases and ovn-northd, one row for each pod: they fail together with their node."""

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.render.cells import short_hosts
from ko_tui.render.lines import Line, Piece, Tone, cut, padded, section
from ko_tui.render.status.table import FixedColumn, headings, problem_lines, row_cells
from ko_tui.render.status.times import age_text
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.access.replicas.databases import DatabaseName
lazy from ko_tui.backend.commands.status.model import Health
lazy from ko_tui.backend.model.facts.members import RaftMember

WIDE = 140  # from this width on, the first table has all columns
NARROW = 76  # below this width, it has only the role and the term
NORTHD_WIDTH = 8
HIGH_LAG = 100  # log entries

_ROLE = FixedColumn("ROLE", 11)
_TERM = FixedColumn("TERM", 5)
_LAG = FixedColumn("LAG", 5)
_ELECTED = FixedColumn(N_("ELECTED"), 11)
_ALL_COLUMNS = (
    _ROLE,
    _TERM,
    _LAG,
    FixedColumn(N_("LEADER"), 8),
    _ELECTED,
    FixedColumn(N_("STORAGE"), 9),
)
_LEADER_COLUMNS = (FixedColumn("LEADER", 11), _ELECTED, FixedColumn("STORAGE", 8))
_ROLE_TONES: dict[str, Tone] = {"leader": "strong", "follower": ""}
_NORTHD_TONES: dict[str, Tone] = {"active": "strong", "standby": ""}


def database_table(health: Health, width: int) -> list[Line]:
    """Return the table of the ovn-central pods, with the problems of each below its row."""
    title, rows = database_rows(health, width, N_("DATABASES"))
    return section(title, (line for lines in rows.values() for line in lines))


def database_rows(health: Health, width: int, heading: str) -> tuple[str, dict[str, list[Line]]]:
    """Return the headings of that table, with ``heading`` above the names, and the lines of each pod."""
    northd = {daemon.pod: daemon for daemon in health.plane.northd}
    members = _members_by_pod(health)
    pods = sorted({*members, *northd})
    if not pods:
        return "", {}
    columns = _columns_for(width)
    name_width = min(max(map(len, pods)) + 1, max(16, width - 2 * _total(columns) - NORTHD_WIDTH - 1))
    agreed = _databases_with_one_leader(health)
    rows: dict[str, list[Line]] = {}
    for pod in pods:
        pod_members = members.get(pod, {})
        row = [_name_cell(pod, name_width)]
        for database in ("nb", "sb"):
            row += _member_cells(pod_members.get(database), columns, is_leader_agreed=database in agreed)
        rows[pod] = [[*row, _northd_cell(northd.get(pod))], *_pod_notes(pod_members, northd.get(pod), width)]
    title = headings(
        FixedColumn(heading, name_width),
        *(FixedColumn(N_("NB ROLE"), _ROLE.width), *columns[1:]),
        *(FixedColumn(N_("SB ROLE"), _ROLE.width), *columns[1:]),
    )
    return f" {title}NORTHD", rows


def leader_table(health: Health, width: int) -> list[Line]:
    """Return the columns that :func:`database_table` omits below WIDE: leader, time of its election, and storage."""
    members = _members_by_pod(health, only_clustered=True)
    if not members or width >= WIDE:
        return []
    name_width = max(12, min(max(map(len, members)) + 1, width - 2 * _total(_LEADER_COLUMNS) - 1))
    lines: list[Line] = []
    for pod, pod_members in sorted(members.items()):
        row = [_name_cell(pod, name_width)]
        for member in map(pod_members.get, ("nb", "sb")):
            if member is None:
                row.append((" " * _total(_LEADER_COLUMNS), ""))
            else:
                row += _member_cells(
                    member, _LEADER_COLUMNS, is_leader_agreed=bool(member.status.leader_nick)
                )
        lines.append(row)
    leader, *others = _LEADER_COLUMNS
    title = headings(
        FixedColumn(N_("MEMBERS"), name_width),
        *(FixedColumn(N_("NB LEADER"), leader.width), *others),
        *(FixedColumn(N_("SB LEADER"), leader.width), *others),
    )
    return section(f" {title.rstrip()}", lines)


def member_lines(health: Health, database: DatabaseName, width: int) -> list[Line]:
    """Return the table of the members of one database, with the problems of each below its row."""
    members = health.plane.members.get(database, ())
    columns = (_ROLE, _TERM, _LAG)
    name_width = min(max((len(member.pod) for member in members), default=0) + 2, width // 2)
    hosts = short_hosts({member.node for member in members}, width - name_width - _total(columns) - 1)
    is_agreed = database in _databases_with_one_leader(health)
    lines: list[Line] = [[(f" {headings(FixedColumn(N_('POD'), name_width), *columns)}{tr('NODE')}", "dim")]]
    for member in members:
        cells = _member_cells(member, columns, is_leader_agreed=is_agreed)
        lines.append(
            [_name_cell(member.pod, name_width), *cells, (one_line(hosts.get(member.node, "")), "dim")]
        )
        lines += _pod_notes({database: member}, None, width)
    return lines


def _columns_for(width: int) -> Sequence[FixedColumn]:
    if width >= WIDE:
        return _ALL_COLUMNS
    return (_ROLE, _TERM) if width < NARROW else (_ROLE, _TERM, _LAG)


def _total(columns: Sequence[FixedColumn]) -> int:
    return sum(column.width for column in columns)


def _members_by_pod(health: Health, *, only_clustered: bool = False) -> dict[str, dict[str, RaftMember]]:
    """Return the members of each pod by their database."""
    pods: dict[str, dict[str, RaftMember]] = {}
    for database, members in health.plane.members.items():
        for member in members:
            if not only_clustered or member.status.kind == "clustered":
                pods.setdefault(member.pod, {})[database] = member
    return pods


def _databases_with_one_leader(health: Health) -> set[str]:
    """Return the databases whose members all name the same leader."""
    return {
        database
        for database, members in health.plane.members.items()
        if len({member.status.leader_nick for member in members if member.status.kind == "clustered"}) == 1
    }


def _name_cell(pod: str, width: int) -> Piece:
    return f" {cut(one_line(pod), width - 1, middle=True):<{width}}", ""


def _member_cells(
    member: RaftMember | None, columns: Sequence[FixedColumn], *, is_leader_agreed: bool
) -> list[Piece]:
    if member is None:
        return [(padded("-", _total(columns)), "dim")]
    if member.unreached:
        return [(padded(tr("not checked"), _total(columns)), "warn")]
    if member.problem:
        return [(padded(tr("no reply"), _total(columns)), "bad")]
    cells = _status_cells(member, columns[-1].width, is_leader_agreed=is_leader_agreed)
    return row_cells(columns, *(cells[column.heading] for column in columns))


def _status_cells(member: RaftMember, storage_width: int, *, is_leader_agreed: bool) -> dict[str, Piece]:
    """Return the cells of a member that responded, by the English heading of their column."""
    status = member.status
    role = status.role or status.kind
    lag = status.not_committed + status.not_applied
    return {
        "ROLE": (role, _ROLE_TONES.get(role, "warn")),
        "TERM": (str(status.term), "dim"),
        "LAG": (str(lag), "warn" if lag > HIGH_LAG else ""),
        "LEADER": (one_line(status.leader_nick) or tr("none"), "" if is_leader_agreed else "bad"),
        "ELECTED": (age_text(status.election_won_ms) if status.is_leader else "", "dim"),
        "STORAGE": (
            cut(one_line(member.storage), storage_width - 1),
            "dim" if member.storage == "ok" else "warn",
        ),
    }


def _northd_cell(northd: NorthdHealth | None) -> Piece:
    if northd is None:
        return "-", "dim"
    if northd.unreached:
        return tr("not checked"), "warn"
    return northd.state or tr("no reply"), _NORTHD_TONES.get(northd.state, "bad")


def _pod_notes(members: Mapping[str, RaftMember], northd: NorthdHealth | None, width: int) -> Iterator[Line]:
    """Yield each problem of a pod once, with the daemons that have it, then slow replies and lost connections."""
    daemons_by_problem: dict[str, list[str]] = {}
    slow = []
    for database, member in sorted(members.items()):
        problem = member.problem or (member.storage if member.storage != "ok" else "")
        daemons_by_problem.setdefault(problem, []).append(database.upper())
        if member.slow:
            slow.append(database.upper())
    if northd is not None:
        daemons_by_problem.setdefault(northd.problem, []).append("northd")
    for problem, daemons in daemons_by_problem.items():
        if problem:
            yield from problem_lines(f"{', '.join(daemons)}: {problem}", 3, width)
    if slow:
        yield [("   " + tr("{names}: slow to respond", names=", ".join(slow)), "dim")]
    lost = [
        f"{name.upper()} {count}"
        for name, member in members.items()
        if (count := member.status.disconnections)
    ]
    if lost:
        yield [
            ("   " + tr("past disconnections from other members: {counts}", counts=", ".join(lost)), "dim")
        ]
