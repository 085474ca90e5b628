"""``ko-tui mcp``: the read-only queries as tools for assistants, by the Model Context Protocol."""

from importlib.util import find_spec
from typing import ClassVar

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import ENGLISH, set_language, tr
lazy from ko_tui.cli.mcp.server import serve


class ServeMcp(Query[Result], frozen=True):
    """Run a Model Context Protocol (MCP) server on standard input and output. No tool changes the cluster. To
    install its dependencies: pipx install '.[mcp]'"""

    cluster_options: ClassVar = ("--namespace",)
    output_formats: ClassVar = ()

    @property
    def streams(self) -> bool:
        return True

    def uses_cluster(self, options: SessionOptions) -> bool:
        return False  # each call opens its own

    def execute_offline(self, options: SessionOptions, cancel: Cancel, frontend: Frontend) -> Result:
        if not find_spec("mcp"):
            raise UsageError(tr("The Python package mcp is not installed."), tr("pip install 'ko-tui[mcp]'"))
        set_language(ENGLISH)
        serve(options)
        return Result(ok=True)
