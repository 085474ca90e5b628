"""Run one call of an MCP tool."""

import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ko_tui.backend.access.progress import tracking
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result, check_query, to_json
from ko_tui.backend.model.finding import quiet
from ko_tui.cli.cluster import noting_gaps
from ko_tui.cli.crash import report_crash
from ko_tui.cli.mcp.option_hints import adapt_hints, option_equivalents
from ko_tui.cli.mcp.shared_session import SharedSession
from ko_tui.cli.mcp.shorten import MAX_TEXT, shorten
from ko_tui.cli.mcp.tools import DEFAULT_ANSWER, MAX_ANSWER, McpTool, find_tool
from ko_tui.errors import KoError
from ko_tui.render.blocks import block_lines
from ko_tui.render.lines import plain
from ko_tui.render.page import Page
from ko_tui.syntax.query_loader import load_renderer
from ko_tui.texts.i18n import set_cluster_flags

ENVELOPE = 30  # characters around the data
MAX_MESSAGES = 5


class ToolAnswer(NamedTuple):
    """``content`` is ``{"data": {...}}``, with ``"partial": true`` if something could not be read."""

    content: dict[str, Any]
    is_error: bool


class _Recorder(Frontend):
    """Keeps the messages of a query, and the last result that it showed."""

    def __init__(self) -> None:
        self.messages: list[str] = []
        self.result: object = None

    def note(self, text: str) -> None:
        self.messages += filter(None, (line.strip() for line in text.splitlines()))

    def detail(self, text: str) -> None:
        self.note(text)

    def report(self, error: KoError) -> None:
        self.note(f"{error.title}: {error.what}\n{error.next_step}")

    def emit(self, item: object) -> None:
        self.result = item

    def update(self, result: Result) -> None:
        self.result = result


def call_tool(name: str, arguments: Mapping[str, Any], session: SharedSession, cancel: Cancel) -> ToolAnswer:
    """Run a tool and return its shortened answer. Raises UsageError for an unknown tool or a wrong parameter."""
    tool = find_tool(name)
    recorder = _Recorder()
    with tempfile.TemporaryDirectory(prefix="ko-tui-") as folder:
        query = tool.make_query(arguments, Path(folder))
        status = _run(query, session, cancel, recorder)
        data = _data(tool, query, Page(options=session.options), recorder)

    size = min(max(int(arguments.get("most", DEFAULT_ANSWER)), 2 * MAX_TEXT), MAX_ANSWER)
    keep = [*tool.spec.keep, "ok", "messages"] if tool.spec.keep else []
    # Messages may name pods, so they are data too.
    answer = adapt_hints({"messages": recorder.messages[:MAX_MESSAGES], **data}, option_equivalents(tool))
    content = {"data": shorten(answer, size - ENVELOPE, keep)}
    is_partial = bool(data) and status not in (0, 1)
    return ToolAnswer({"partial": True, **content} if is_partial else content, is_error=not data)


def _run(query: Query[Result], session: SharedSession, cancel: Cancel, recorder: _Recorder) -> int:
    """Run a query, and return its exit status. Its result or its error goes to the recorder."""
    options = session.options
    try:
        check_query(query, options)
        if query.uses_cluster(options):
            with session.for_call(cancel) as cluster, noting_gaps(cluster, recorder), tracking(cancel, quiet):
                set_cluster_flags(cluster.options.add_cluster_flags)
                result = query.run(cluster, cancel, recorder)
        else:
            result = query.execute_offline(options, cancel, recorder)
    except KoError as error:
        recorder.report(error)
        return error.exit_code
    except Exception as error:  # its text may hold anything, so only its type goes to the client
        recorder.note(f"ko-tui failed with {type(error).__name__}.")
        return report_crash(error)
    if not query.streams:
        recorder.result = result
    return result.exit_status


def _data(tool: McpTool, query: Query[Result], page: Page, recorder: _Recorder) -> dict[str, Any]:
    """Return the recorded result as JSON, or as its lines; empty if there is none."""
    if recorder.result is None:
        return {}
    if not tool.spec.as_text:
        return {key: value for key, value in to_json(recorder.result).items() if key != "schema"}
    blocks = load_renderer(tool.command)(recorder.result, query, page)
    texts = (plain(line).rstrip() for line in block_lines(blocks, recorder.note))
    rows = [row for text in texts for row in text.splitlines() if row]
    return {"headline": rows[0], "lines": rows[1:]} if rows else {}
