"""``ko-tui why NAMESPACE/POD``: the steps from a pod to its network, and the first that is missing."""

from __future__ import annotations

import argparse

from ko_tui.cli.options import opened
from ko_tui.cli.signals import cancelled_by_signals

SUMMARY = """Show why a pod has no network: the steps of Kubernetes, Kube-OVN and OVN from the pod to its interface, the
first that is missing, and what its component last logged about the pod. If all are done, it shows the pod's problem as
ko-tui pods does. Exit status 0: no problem; 1: a problem; 3: not everything could be read."""
OPTIONS = {"pod": "NAMESPACE/POD, or NAMESPACE/POD@NETWORK for another NIC", "--json": ""}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.cluster.lookup import find_destination
    from ko_tui.backend.inventory.port_states import explain_network
    from ko_tui.cli.output import print_report

    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        nic = find_destination(session, args.pod, session.default_namespace)
        report = explain_network(session, nic, cancel)
    return print_report(report, as_json=args.json, everything=True, in_order=True)
