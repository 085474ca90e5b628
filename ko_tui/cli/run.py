"""Run one query for the command line: check it, open its cluster, print its result."""

from __future__ import annotations

import argparse

from ko_tui.backend.cluster.options import session_options
from ko_tui.backend.query import Query, Result, check_query
from ko_tui.cli.frontend import TerminalFrontend
from ko_tui.cli.options import opened
from ko_tui.queries import CommandEntry


def run_query(command: CommandEntry, query: Query[Result], args: argparse.Namespace) -> int:
    """Run a query with the global options in ``args``, and return its exit status. Raises KoError."""
    options = session_options(args)
    check_query(query, options)
    frontend = TerminalFrontend(command, query, options, args.yes)
    try:
        if query.uses_cluster(options):
            with opened(args) as cluster:
                frontend.options = cluster.options
                result = query.execute(cluster, frontend.cancel, frontend)
        else:
            result = query.execute_offline(options, frontend.cancel, frontend)
    finally:
        frontend.progress()
    if not query.streams:
        frontend.show(result, json_indent=query.json_indent)
    return result.exit_status
