"""Render ``ko-tui nb`` and ``ko-tui sb``."""

from collections.abc import Iterable, Iterator

from ko_tui.backend.access.replicas.databases import SCHEMA
from ko_tui.backend.commands.ko.database.query import (
    BackupResult,
    DatabaseQuery,
    DatabaseResult,
    MembersResult,
    RestoreResult,
)
from ko_tui.render.finding import finding_lines
from ko_tui.render.glyphs import glyphs
from ko_tui.render.ko.members import member_lines
from ko_tui.render.page import Block, Page, text_block
from ko_tui.texts.i18n import tr


def render_database(result: DatabaseResult, query: DatabaseQuery, page: Page) -> Iterable[Block]:
    match result:
        case BackupResult():
            return [text_block(_backup_texts(result))]
        case RestoreResult(message, events):
            rows = [
                f"{event.time}  {event.what:<7} {event.step}  {event.detail}".rstrip() for event in events
            ]
            return [text_block([*rows, message])]
        case MembersResult():
            return [text_block(_raw_texts(result))] if query.raw else _member_blocks(result, page.width)


def _member_blocks(result: MembersResult, width: int) -> Iterator[Block]:
    if isinstance(result.message, str):
        yield text_block([result.message])
    elif result.ok and not result.findings:
        yield [(f"{glyphs().ok} {tr('All members are healthy.')}", "good")]
    for finding in result.findings:
        yield from finding_lines(finding, width)[1:]
    for database, members in result.members.items():
        yield from member_lines(database, members, width)


def _raw_texts(result: MembersResult) -> Iterator[str]:
    """Yield the output of each server, the leader first, as kubectl ko prints that of the leader."""
    for database, members in result.members.items():
        for member in sorted(members, key=lambda member: member.status.role != "leader"):
            yield f"# {SCHEMA[database]} of {member.pod} on {member.node}"
            yield "\n".join((member.output or member.problem).splitlines())


def _backup_texts(result: BackupResult) -> list[str]:
    contents = tr(
        "{size} bytes, {rows} rows in {count} tables, verified",
        size=result.size,
        rows=sum(result.rows.values()),
        count=len(result.rows),
    )
    return [f"{result.path}: {contents}", f"sha256 {result.sha256}"]
