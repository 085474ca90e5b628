"""``ko-tui when``: since when a connection works or not, and by which change."""

from __future__ import annotations

import argparse

from ko_tui.cli.options import LARGE, opened
from ko_tui.cli.signals import cancelled_by_signals

SUMMARY = """Show since when a connection works or not, by which change, and what the trace was before. OVN's databases
remember the last hours by themselves; no recording is needed. Exit status 0: it works; 1: it does not; 3: unknown."""
OPTIONS = {
    "words WORD...": "SOURCE DESTINATION [PROTOCOL] [PORT], as for trace",
    "--compare": "also compare the traces before and after the last change",
    **LARGE,
    "--json": "print JSON",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.database_log.times import cluster_time
    from ko_tui.backend.history.connection_history import connection_history
    from ko_tui.backend.trace.request import parse_words
    from ko_tui.cli.output import exit_status, print_result
    from ko_tui.render.history import connection_history_lines, fate_json, moment_text
    from ko_tui.render.lines import BLANK
    from ko_tui.render.trace.comparison import two_traces_lines

    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        request = parse_words(args.words, namespace=session.default_namespace)
        found = connection_history(session, request, cancel=cancel)
        now = cluster_time(session)
    lines = connection_history_lines(found, now)
    lasting = [turn for turn in found.turns if not turn.brief]
    if args.compare and len(lasting) > 1 and (new := lasting[0]).result and (old := lasting[1]).result:
        times = (moment_text(old.time, now), moment_text(new.time, now))
        lines += [BLANK, *two_traces_lines(old.result, new.result, times)]
    print_result(args.json, lambda: fate_json(found), lambda: lines)
    return exit_status([found.turns[0].works])
