"""Render the members of one OVN database as a table, so that their differences stand out."""

from collections.abc import Sequence

from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.model.facts.members import RaftMember, describe_unreached, missing_servers
from ko_tui.render.cells import short_hosts
from ko_tui.render.lines import Line, cut, table_lines, text_lines
from ko_tui.texts.i18n import tr

FULL_NAMES_WIDTH = 120  # names are shortened in a narrower terminal
OTHER_CELLS = 62  # of all columns but that of the node
_HEADINGS = ("node", "pod", "id", "role", "term", "leader", "log", "behind", "storage", "state")


def member_lines(database: DatabaseName, members: Sequence[RaftMember], width: int) -> list[Line]:
    """Return a table of the members for ``width`` columns, followed by their problems."""
    unreached = describe_unreached(members)
    title: Line = [(SCHEMA[database], "strong"), (f"  {unreached}" if unreached else "", "warn")]
    room = width if width >= FULL_NAMES_WIDTH else max(10, width - OTHER_CELLS)
    nodes = short_hosts([member.node for member in members], room)
    rows = [
        (cut(nodes.get(member.node, ""), room, middle=True), *_cells(member, width)) for member in members
    ]
    table = table_lines([tr(heading) for heading in _HEADINGS], rows, gap=1)
    return [title, *table, *text_lines(*_problems(members), tone="warn", indent="  ")]


def _problems(members: Sequence[RaftMember]) -> list[str]:
    pods_by_problem: dict[str, list[str]] = {}
    for member in members:
        if not member.is_healthy:
            problem = member.problem or tr(member.status.status or member.status.kind)
            pods_by_problem.setdefault(problem, []).append(member.pod)
    problems = [f"{', '.join(pods)}: {problem}" for problem, pods in pods_by_problem.items()]
    # A server that seems to be missing may belong to a pod that was not reached.
    if not any(member.unreached for member in members):
        for nick, address in missing_servers(members).items():
            problems.append(tr("server {nick} at {at} does not respond", nick=nick, at=address))
    return problems


def _cells(member: RaftMember, width: int) -> tuple[str, ...]:
    full_names = width >= FULL_NAMES_WIDTH
    status = member.status
    return (
        member.pod if full_names else f"…{member.pod[-5:]}",
        status.nick,
        _role(member),
        str(status.term or ""),
        status.leader_nick,
        f"{status.log_first}-{status.log_next}" if status.log_next else "",
        str(status.not_applied + status.not_committed) if status.kind == "clustered" else "",
        member.storage,
        _state(member),
    )


def _role(member: RaftMember) -> str:
    status = member.status
    if status.role:
        return status.role
    if member.removed:
        return "removed"
    if member.unreached:
        return "unknown"
    return tr("no reply") if status.kind == "silent" else status.kind


def _state(member: RaftMember) -> str:
    if member.is_healthy:
        return tr("ok")
    return "?" if member.unreached else tr("bad")
