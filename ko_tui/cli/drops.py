"""``ko-tui drops``: dropped packets of the whole cluster, each with the rule and the object that drop it."""

from __future__ import annotations

import argparse
import re
import sys
from typing import TYPE_CHECKING

from ko_tui.cli.messages import confirm, note, note_left
from ko_tui.cli.options import CONFIRMED, opened, refuse_read_only, refuse_saved
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.clock import now
from ko_tui.util.escaping import json_text, visible

if TYPE_CHECKING:
    from collections.abc import Iterable

    from ko_tui.backend.drops.counters import DropReport
    from ko_tui.backend.drops.packets import DroppedPacket

SUMMARY = """Count dropped packets on every node, and name the rule and the object behind each drop. Without --once or
--for the table is refreshed until Ctrl-C. Exit status 0: no drops; 1: drops; 3: a node could not be read. Routine
drops, such as copies of multicast packets, do not count. With --packets each dropped packet is a line; that changes the
configuration of OVN meanwhile. Packets that OVN does not sample, such as those with an expired TTL, are counted at the
end."""
LEAST_SECONDS = 1.0
MOST_SECONDS = 86400.0
_UNITS = {"": 1, "s": 1, "m": 60, "h": 3600}
OPTIONS = {
    "--once": "read the counters once: totals without rates",
    "span --for TIME": "drops within this time: 30s, 5m",
    "--interval INTERVAL=5.0": "seconds between two readings (default 5)",
    "--all": "list routine drops too",
    "--json": "",
    "--packets": "list each dropped packet (OVN 22.12 or later, --allow-write)",
    "--node NAME...": "with --packets: only from this node; repeatable",
}


def run(args: argparse.Namespace) -> int:
    if args.packets:
        return run_packets(args)
    if args.node:
        raise UsageError(tr("--node needs --packets."), tr("Without --packets all nodes are read."))
    from ko_tui.backend.drops.counters import read_drop_counters

    if args.once and args.span:
        raise UsageError(
            tr("Use either --once or --for, not both."), tr("--for counts the drops within a time.")
        )
    if not LEAST_SECONDS <= args.interval <= MOST_SECONDS:
        raise UsageError(
            tr("Invalid interval: {seconds:g} s.", seconds=args.interval),
            tr("Write a number of seconds from 1 to 86400."),
        )
    span = seconds(args.span) if args.span else 0.0
    if span:
        refuse_saved(args, "drops --for")
    args.once = args.once or bool(args.snapshot or args.demo)  # nothing changes there
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        found = read_drop_counters(session, cancel=cancel)
        if span:
            cancel.wait(found.taken_at + span - now())
            found = read_drop_counters(session, found)
        show(found, args)
        while not (args.once or span or cancel.wait(args.interval)):
            found = read_drop_counters(session, found, cancel=cancel)
            if not cancel.cancelled:
                show(found, args)
    return status(found)


def seconds(text: str) -> float:
    """Return ``30s``, ``5m`` or ``1h`` in seconds. Raises UsageError."""
    parts = re.fullmatch(r"(\d+(?:\.\d+)?)([smh]?)", text)
    if parts is None or not float(parts[1]):
        raise UsageError(tr("Invalid time: {text!r}.", text=text), tr("Write --for 30s or --for 5m."))
    span = float(parts[1]) * _UNITS[parts[2]]
    if span > MOST_SECONDS:
        raise UsageError(tr("{text} is too long.", text=text), tr("Write --for 24h or less."))
    return span


def status(drops: DropReport) -> int:
    """Return the exit status for monitors: 0 no drops, 1 drops, 3 not everything was read."""
    if any(drop.packets if drops.seconds is None else drop.new for drop in drops.rows if not drop.routine):
        return 1
    return 3 if drops.failed or drops.unnamed else 0


def show(drops: DropReport, args: argparse.Namespace) -> None:
    """Print one look; on a terminal it takes the place of the one before."""
    from ko_tui.cli.output import print_lines, terminal_size
    from ko_tui.render.drops import drops_lines

    if args.json:
        print(json_text(drops.to_json(), indent=2 if args.once or args.span else None), flush=True)
        return
    watched = sys.stdout.isatty() and not args.once and not args.span
    rows = terminal_size()[1]
    if watched:
        print("\x1b[H\x1b[2J", end="")
    print_lines(
        drops_lines(drops, everything=args.all, new_only=bool(args.span)), rows=rows - 1 if watched else 0
    )
    sys.stdout.flush()


# -- Each packet --


def run_packets(args: argparse.Namespace) -> int:
    """List dropped packets as they come, until Ctrl-C or for the time of --for."""
    from ko_tui.backend.drops.sampling import MAX_SECONDS, sample_dropped_packets
    from ko_tui.backend.operations.temporary.drop_sampling import plan_sampling
    from ko_tui.render.drops import PacketLines

    if args.once:
        raise UsageError(tr("--packets and --once exclude each other."), tr("Use --for to set a time."))
    refuse_saved(args, "drops --packets")
    refuse_read_only(args, tr("drops --packets changes the configuration of OVN"), CONFIRMED)
    span = seconds(args.span) if args.span else MAX_SECONDS
    if span > MAX_SECONDS:
        raise UsageError(tr("--packets lasts an hour at most."), tr("Write --for 1h or less."))
    with opened(args) as session:
        plan = plan_sampling(session, args.node)
        confirm(plan.effect.replace("\n", "\n  "), target=plan.target, given=args.yes)
        lines = PacketLines(session.inventory().endpoints)
        count = 0

        def put(packets: Iterable[DroppedPacket]) -> None:
            """Print packets at once, a line each; routine ones only with --all."""
            nonlocal count
            for packet in packets:
                if packet.routine and not args.all:
                    continue
                if not args.json and not count:
                    print(lines.title())
                count += 1
                print(json_text(packet.to_json()) if args.json else visible(lines.line(packet)))
            sys.stdout.flush()

        with cancelled_by_signals("stopping; the configuration is being restored") as cancel:
            watched = sample_dropped_packets(
                session, plan, cancel=cancel, on_packets=put, on_text=note, seconds=int(span) or 1
            )
    for node, why in watched.failed.items():
        note(tr("{node}: no packets: {why}", node=node, why=why))
    if watched.lost:
        note(tr("{lost:,} packets are missing: their records were lost on a node", lost=watched.lost))
    note_left(watched.left)
    return 1 if count or watched.unsampled else 3 if watched.failed or watched.left else 0
