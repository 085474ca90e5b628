"""``ko-tui status``: the control plane at a glance, and a check for monitors."""

from __future__ import annotations

import argparse
import sys
import time

from ko_tui.backend.status.model import Health
from ko_tui.cli.options import opened
from ko_tui.cli.output import UNFOLDED, print_lines, terminal_size
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.render.status.health import health_lines
from ko_tui.util.escaping import json_text, visible

SUMMARY = """Show the health of the control plane: findings first, then databases, northd, components and nodes.
Exit status as for monitoring plugins: 0 healthy, 1 warning, 2 critical, 3 unknown (not everything could be read)."""

ERROR_STATUS = 3  # a monitor takes 2 for critical
OPTIONS = {
    "--json": "",
    "--watch": "refresh every --interval seconds until Ctrl-C",
    "--interval INTERVAL=15.0": "seconds between refreshes (default 15)",
    "--shallow": "do not query the nodes",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.status.collect import collect_health

    with opened(args) as session:
        while True:
            try:
                health = collect_health(session, deep=not args.shallow)
            except KoError as error:
                if not args.watch:
                    raise
                _clear(watched=args.watch)
                text = f"{tr(error.what)} {tr(error.next_step)}".rstrip()
                said = tr("{name}: {text}", name=tr(error.title), text=text)
                print(f"{_now()}  {visible(said)}", file=sys.stderr, flush=True)
            else:
                if args.json:
                    print(json_text({"saved_at": session.info.taken_at, **health.to_json()}), flush=True)
                else:
                    show(health, session.info.label, watched=args.watch)
                if not args.watch:
                    return health.exit_code
            time.sleep(max(1.0, args.interval))


def _clear(*, watched: bool) -> None:
    """On a terminal each look takes the place of the one before; elsewhere they follow each other."""
    if watched and sys.stdout.isatty():
        print("\x1b[H\x1b[2J", end="", flush=True)


def _now() -> str:
    return time.strftime("%H:%M:%S")


def show(health: Health, cluster: str, *, watched: bool) -> None:
    """Print the state. ``watched`` is one look among several: with its time, and no more rows than the terminal has."""
    if watched:
        cluster = f"{_now()}  {cluster}"
    columns, rows = terminal_size()
    _clear(watched=watched)
    lines = health_lines(health, columns or UNFOLDED, cluster=cluster)
    print_lines(lines, rows=max(0, rows - 1) if watched else 0)
