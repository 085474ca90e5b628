"""Run a command that has no screen of its own, such as ``:whois``, on the open cluster."""

from functools import partial
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import read_only_view
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Result
from ko_tui.backend.commands.report_result import ReportResult
from ko_tui.command_list import QUERIES
from ko_tui.errors import KoError
from ko_tui.render.blocks import block_lines, verbatim_lines
from ko_tui.render.formats import structured_text
from ko_tui.render.help_formatter import HelpFormatter, fold_help
from ko_tui.render.lines import Line
from ko_tui.render.page import Page
from ko_tui.syntax.global_options import NAMESPACE_OPTIONS, add_global_options, optional_options
from ko_tui.syntax.query_loader import load_query, load_renderer
from ko_tui.syntax.query_parser import ParsedCommand, QueryParser
from ko_tui.texts.i18n import tr

MAX_STREAM_LINES = 2000


def run_inline(output: LineCollector, cluster: Cluster, cancel: Cancel) -> list[Line]:
    """Run the command of ``output``, and return its lines. Raises KoError.

    Nothing is written to the cluster, even with ``--allow-write``.
    """
    command = output.command
    query = command.query
    if command.namespace and "--namespace" not in query.cluster_options:
        output.note(tr("-n has no effect on {word}.", word=command.name))
    view = _view(cluster, command)
    output.options = view.options
    result = query.run(view, cancel, output)
    if not query.streams:
        output.emit(result)
    return output.lines


def _view(cluster: Cluster, command: ParsedCommand) -> Cluster:
    view = read_only_view(cluster, command.namespace)
    if command.options.all_namespaces:
        view.options = replace(view.options, namespace="")
    if getattr(command.options, "large", False):
        view.confirm_large_read = lambda *_: True
    return view


def help_lines(name: str, columns: int) -> list[Line]:
    """Return the help of a command."""
    query_type = load_query(QUERIES[name])
    parser = QueryParser(f":{name}", query_type, formatter_class=partial(HelpFormatter, width=columns))
    parser.description = "\n".join(fold_help(tr(query_type.help()), columns))
    if "--namespace" in query_type.cluster_options:
        add_global_options(parser, NAMESPACE_OPTIONS)
    add_global_options(parser, optional_options(query_type.cluster_options))
    return verbatim_lines(parser.format_help())


class LineCollector(Frontend):
    """Collects all output of a query as ``lines``. Like its base class, it confirms nothing."""

    def __init__(self, command: ParsedCommand, columns: int) -> None:
        self.command = command
        self.options = SessionOptions()
        self.lines: list[Line] = []
        self.source = ""  # the endpoint that the result is about
        self.notes: list[Line] = []  # the lines before the result
        self.result: object = None  # the last one
        self._query = command.query
        scrolls = (
            command.query.output_format == "wide" and command.name != "status"
        )  # its tables fit any width
        self._columns = 0 if scrolls else columns

    def note(self, text: str) -> None:
        self.lines += verbatim_lines(tr(text), "warn")

    def detail(self, text: str) -> None:
        self.lines += verbatim_lines(text, "dim")

    def report(self, error: KoError) -> None:
        self.lines += verbatim_lines(str(error), "bad")

    def emit(self, item: Any) -> None:
        self.source = item.source if isinstance(item, ReportResult) else ""
        self.result = item
        self.notes = list(self.lines)
        del self.lines[:-MAX_STREAM_LINES]
        if self._query.prints_json:
            self.lines += verbatim_lines(structured_text(item, self._query, json_indent=2))
        else:
            blocks = load_renderer(QUERIES[self.command.name])(
                item, self._query, Page(self._columns, self.options, is_screen=True)
            )
            for line in block_lines(blocks, self.note):
                self.lines.append(line)

    def update(self, result: Result) -> None:
        self.clear()
        self.emit(result)

    def clear(self) -> None:
        self.lines = []

    def write(self, data: bytes) -> None:
        self.lines += verbatim_lines(data.decode("utf-8", "replace"))
