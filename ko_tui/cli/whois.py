"""``ko-tui whois ADDRESS``: who has an address, or where it is when nobody has it."""

from __future__ import annotations

import argparse

from ko_tui.cli.options import opened

SUMMARY = """Show who has an address: a pod (each NIC), node, Service, load balancer, gateway, router port, EIP, NAT
rule or VIP. Of an address without an owner: whether it is free in a subnet, or by which route packets for it leave. A
name finds objects of every kind. Exit status 0: found; 1: no owner; 3: not all objects could be read."""
OPTIONS = {"text ADDRESS": "an IPv4, IPv6 or MAC address, or a name", "--json": "print JSON"}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.inventory.whois import whose
    from ko_tui.cli.messages import note
    from ko_tui.cli.output import exit_status, print_result
    from ko_tui.render.endpoint import whose_lines

    with opened(args) as session:
        found = whose(session, args.text)
    for problem in found.problems:
        note(problem)
    print_result(args.json, found.to_json, lambda: whose_lines(found))
    return exit_status([None if found.state == "unknown" else bool(found.owners)])
