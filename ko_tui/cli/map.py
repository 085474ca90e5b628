"""``ko-tui map``: VPCs, subnets, gateways and physical networks as a tree, with what is wrong."""

from __future__ import annotations

import argparse

from ko_tui.cli.options import opened
from ko_tui.cli.signals import cancelled_by_signals

SUMMARY = """Show the network as a tree: VPCs with their subnets, gateways, EIPs and NAT rules, peerings, and the
physical networks with their VLANs. Overlapping subnets and everything that is not ready are marked. Exit status 0: no
problem; 1: something is marked as failed."""
OPTIONS = {"--json": "print JSON"}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.inventory.network_map import network_map
    from ko_tui.cli.output import layout_width, print_result
    from ko_tui.render.network_map import map_lines

    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        entries = network_map(session, cancel=cancel)
    print_result(
        args.json, lambda: [entry.to_json() for entry in entries], lambda: map_lines(entries, layout_width())
    )
    failed = any(p.serious for entry in entries for each in entry.walk() for p in each.problems)
    return 1 if failed else 0
