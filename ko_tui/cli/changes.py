"""``ko-tui changes``: what changed in the network, from the log of the northbound database."""

from __future__ import annotations

import argparse

from ko_tui.cli.options import LARGE, opened
from ko_tui.cli.signals import cancelled_by_signals

SUMMARY = """Show what changed in the network, newest first: a line for each Kubernetes object, with the command where
it was changed by hand with ovn-nbctl. OVN's databases remember the last hours by themselves; no recording is needed.
Exit status 0: no changes; 1: some."""
OPTIONS = {
    "object? OBJECT": "only what concerns this pod, or objects whose kind, namespace or name contains this",
    "--since TIME": "only later changes: 2h, 14:00, or '2026-12-22 14:00'",
    "--all": "also list each pod that was created or deleted, and each MAC address that was learned",
    "--effects": "also show which connections each change broke or allowed; takes seconds for each",
    **LARGE,
    "--json": "print JSON",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.database_log.changes import changes_since, in_namespace
    from ko_tui.backend.database_log.times import cluster_time
    from ko_tui.backend.history.effect import change_effect
    from ko_tui.cli.output import print_result
    from ko_tui.render.history import changes_json, changes_lines

    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        found, past = changes_since(session, args.since, args.object, everything=args.all, cancel=cancel)
        found.listed = in_namespace(found.listed, args.namespace)
        now = cluster_time(session)
        effects = (
            [change_effect(session, change, cancel=cancel) for change in found.listed] if args.effects else []
        )
    print_result(
        args.json,
        lambda: changes_json(found, past, effects),
        lambda: changes_lines(found, past, now, effects),
    )
    return 1 if found.listed else 0
