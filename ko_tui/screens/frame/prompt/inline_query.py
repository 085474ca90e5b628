"""Run a command that has no screen of its own, such as ``:whois``, on the open cluster."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.session import read_only_view
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Live, Query, Result
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.queries import QUERIES
from ko_tui.query_loader import load_query, load_renderer
from ko_tui.query_parser import QueryParser
from ko_tui.render.blocks import block_lines, verbatim_lines
from ko_tui.render.formats import structured_text
from ko_tui.render.help_formatter import HelpFormatter, fold_help
from ko_tui.render.lines import Line
from ko_tui.render.page import Page
from ko_tui.screens.frame.prompt.command_words import SCREEN_EQUIVALENTS


def run_inline(
    args: Sequence[str], present: Cluster, columns: int, cluster: Cluster, cancel: Cancel
) -> list[Line]:
    """Return the lines of a command and its arguments, such as ``("whois", "web")``. Raises KoError.

    ``cluster`` is the one on the screen, which may be of an earlier time; ``present`` is that of now. Nothing is
    written to either, even with ``--allow-write``.
    """
    name, *words = args
    parser = _make_parser(name, columns)
    if {"-h", "--help"} & set(words):
        parser.description = "\n".join(fold_help(tr(parser.query_type.help()), columns))
        return verbatim_lines(parser.format_help())
    _refuse_cluster_options(name, words)
    query, options = parser.parse_query(parser.query_type.rewrite_args(words, Frontend()))
    frontend = _ScreenFrontend(name, query, Page(columns, cluster.options))
    if cluster.is_past and _needs_present(query):
        frontend.note(tr("This command shows the cluster as it is now, not at the earlier time."))
        cluster = present
    view = read_only_view(cluster, options.namespace)
    if options.large:
        view.confirm_large_read = lambda *_: True
    result = query.run(view, cancel, frontend)
    if not query.streams:
        frontend.emit(result)
    return frontend.lines


def _make_parser(name: str, columns: int) -> QueryParser:
    parser = QueryParser(
        f":{name}", load_query(QUERIES[name]), formatter_class=partial(HelpFormatter, width=columns)
    )
    parser.set_defaults(namespace="", large=False)
    if "--namespace" in parser.query_type.cluster_options:
        help = tr("namespace of pods and Services (default: that of the context)")
        parser.group().add_argument("-n", "--namespace", default="", help=str(help))
    if "--large" in parser.query_type.cluster_options:
        help = tr("read a database log of more than 100 MB without confirmation")
        parser.group().add_argument("--large", action="store_true", help=str(help))
    return parser


def _refuse_cluster_options(name: str, words: Sequence[str]) -> None:
    """Raise UsageError for an option that would select another cluster or time than that of the screen."""
    for flag in ("--at", "--context"):
        if any(word.partition("=")[0] == flag for word in words):
            what = tr(":{command} does not take {option}.", command=name, option=flag)
            raise UsageError(what, tr(SCREEN_EQUIVALENTS[flag]))


def _needs_present(query: Query[Result]) -> bool:
    return not query.reads_past or any(isinstance(need, Live) for need in query.needs())


class _ScreenFrontend(Frontend):
    """Collects all output of a query as ``lines``. Like its base class, it confirms nothing."""

    def __init__(self, name: str, query: Query[Result], page: Page) -> None:
        self.lines: list[Line] = []
        self._name = name
        self._query = query
        self._page = page

    def note(self, text: str) -> None:
        self.lines += verbatim_lines(tr(text), "warn")

    def detail(self, text: str) -> None:
        self.lines += verbatim_lines(text, "dim")

    def report(self, error: KoError) -> None:
        self.lines += verbatim_lines(str(error), "bad")

    def emit(self, item: Any) -> None:
        if self._query.prints_json:
            self.lines += verbatim_lines(structured_text(item, self._query, json_indent=2))
        else:
            blocks = load_renderer(QUERIES[self._name])(item, self._query, self._page)
            for line in block_lines(blocks, self.note):
                self.lines.append(line)

    def update(self, result: Result) -> None:
        self.emit(result)

    def write(self, data: bytes) -> None:
        self.lines += verbatim_lines(data.decode("utf-8", "replace"))
