"""``ko-tui reach``: which pods, VMs and nodes reach a destination, and why the others do not."""

from __future__ import annotations

import argparse

from msgspec.structs import replace

from ko_tui.cli.messages import note, progress
from ko_tui.cli.options import AT, Options, note_ping, opened, pattern, selection
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr

SUMMARY = """Trace the same packet from every pod, VM and node, and show which sources cannot connect, and why. For a
Service every endpoint is tried. Exit status 0: all sources can connect; 1: some cannot; 3: some are unknown. Without a
destination: a table of all Services and how many pods of each namespace can connect."""
NAMED = 12  # sources that are named in a group
OPTIONS: Options = {
    "words? WORD...": "DESTINATION [PROTOCOL] [PORT], as for trace: svc/default/web tcp 80",
    "sources --from REGEX": "only sources that match, such as '^prod/'",
    "--all": "list every source",
    "--json": "print JSON, one object per source or Service",
    **AT,
    "table of all Services": {
        "--to REGEX": "only Services that match",
        "--by {namespace,subnet,node,pod}": "rows of the table (default: namespace; with --from: pod)",
        "--csv": "print CSV",
        "--html": "print an HTML page",
    },
}


def run(args: argparse.Namespace) -> int:
    return _to_one(args) if args.words else _to_all(args)


def _to_all(args: argparse.Namespace) -> int:
    """Print the table of Services."""
    from ko_tui.backend.reach.grid import GridColumn, grid_json, grid_targets, reach_grid
    from ko_tui.cli.output import layout_width, print_json, print_lines
    from ko_tui.render.grid import grid_csv, grid_html, grid_lines, reason_lines

    # -n is the namespace of the sources where some are named, else that of the Services.
    is_source = selection(pattern("--from", args.sources), args.namespace if args.sources else "")
    is_target = selection(pattern("--to", args.to), "" if args.sources else args.namespace)
    args.by = args.by or ("pod" if args.sources else "namespace")
    columns: list[GridColumn] = []
    with opened(args) as session, cancelled_by_signals(N_("stopping; results so far:")) as cancel:
        wanted = grid_targets(session, is_target=is_target, cancel=cancel)
        if not wanted:
            raise UsageError(tr("No Service matches."), tr("Omit --to and -n for all Services."))
        progress(tr("0 of {count:,} Services traced", count=len(wanted)))
        for column in reach_grid(session, wanted, is_source=is_source, cancel=cancel):
            columns.append(column)
            progress(tr("{done:,} of {count:,} Services traced", done=len(columns), count=len(wanted)))
        label = session.source.info.label
    if len(columns) < len(wanted):
        note(tr("stopped after {count:,} of {all:,} Services.", count=len(columns), all=len(wanted)))
    if args.json:
        print_json(grid_json(columns, args.by))
    elif args.csv or args.html:
        print((grid_csv(columns, args.by) if args.csv else grid_html(columns, args.by, label)), end="")
    else:
        print_lines(grid_lines(columns, args.by, layout_width()), fold=False)
        print_lines([[], *reason_lines(columns)])
    known = [
        not column.problem and all(one.reached is not None for one in column.results) for column in columns
    ]
    return 0 if len(columns) == len(wanted) and all(known) else 3


def _to_one(args: argparse.Namespace) -> int:
    from ko_tui.backend.cluster.lookup import find_destination
    from ko_tui.backend.reach.reachability import reach, reach_json
    from ko_tui.backend.trace.request import check_request, parse_words
    from ko_tui.cli.output import exit_status, print_result
    from ko_tui.render.reach import reach_lines

    sources = pattern("--from", args.sources)
    request = check_request(parse_words(["everybody", *args.words]))
    everybody = 0

    def traced(done: int, count: int) -> None:
        nonlocal everybody
        everybody = count
        progress(f"{done:,} of {count:,} traced")

    with opened(args) as session, cancelled_by_signals(N_("stopping; results so far:")) as cancel:
        request = replace(request, namespace=session.default_namespace)
        note_ping(session, request, find_destination(session, request.destination, request.namespace))
        found = reach(
            session,
            request,
            is_source=lambda end: bool(sources.search(end.key)),
            cancel=cancel,
            on_progress=traced,
        )
        whole = len(found) == everybody and (session.inventory().complete or not session.live)
    if len(found) < everybody:
        note(tr("stopped after {count:,} of {everybody:,} sources.", count=len(found), everybody=everybody))
    most = len(found) if args.all else NAMED
    print_result(args.json, lambda: reach_json(found), lambda: reach_lines(found, most))
    return exit_status([*(one.reached for one in found), *([] if whole else [None])])
