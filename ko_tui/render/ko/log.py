"""Render ``ko-tui log``."""

from collections.abc import Iterator

from ko_tui.backend.commands.explain.inputs import explain_path
from ko_tui.backend.commands.ko.log.query import Log, LogResult
from ko_tui.render.explain.sections import section_lines
from ko_tui.render.explain.state import archive_lines
from ko_tui.render.lines import plain
from ko_tui.render.page import Block, Page, text_block
from ko_tui.texts.i18n import tr
from ko_tui.util.files import replace_file, writable


def render_log(result: LogResult, query: Log, page: Page) -> Iterator[Block]:
    """Name the archive, and write the explanation of its messages to a text file beside it."""
    archive = result.archive
    size = f"{archive.size / 1e6:.1f} MB" if archive.size >= 100_000 else f"{archive.size / 1e3:.1f} kB"
    yield text_block([tr("{path}: {files} files, {size}", path=archive.path, files=archive.files, size=size)])

    summary = archive.path.with_name(f"{archive.path.name}.txt")
    explained = explain_path(archive.path)
    lines = [*archive_lines(explained), *section_lines(explained, page.width)]
    with writable(summary):
        replace_file(summary, "".join(f"{plain(line)}\n" for line in lines).encode())
    yield text_block([tr("{path}: explanations of the log messages", path=summary)])
