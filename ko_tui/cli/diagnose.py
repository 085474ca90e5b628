"""``ko-tui diagnose all|node N|subnet S|IPPorts L``."""

from __future__ import annotations

import argparse

from ko_tui.cli.cleanup import offer
from ko_tui.cli.messages import confirm, note
from ko_tui.cli.options import opened
from ko_tui.cli.output import print_report
from ko_tui.cli.signals import cancelled_by_signals, looking
from ko_tui.errors import UsageError
from ko_tui.i18n import tr

SUMMARY = """Check the health of Kube-OVN. The pingers of Kube-OVN send test packets, except with --no-probes or
--read-only-strict. With --allow-write, and after you confirm, a NodePort Service (for a subnet: a server pod on each
node) is created as a target, and removed afterwards."""
OPTIONS = {
    "scope? {all,node,subnet,IPPorts}=all": "",
    "target?": "a node, a subnet, or tcp-IP-PORT,udp-IP-PORT",
    "--no-probes": "send no packets",
    "--json": "",
    "--all": "also list passed checks",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.status.diagnose import check_targets, diagnose, diagnose_with_probes, plan_probe

    if args.scope != "all" and not args.target:
        raise UsageError(
            tr("diagnose {scope} needs a target.", scope=args.scope),
            tr("Name a node, a subnet, or tcp-IP-PORT,udp-IP-PORT."),
        )
    if args.scope == "IPPorts":
        check_targets(args.target)
    with opened(args) as session:
        offer(session)
        creating = session.options.mode == "allow-write" and session.live and not args.no_probes
        if creating and args.scope != "IPPorts":
            plan = plan_probe(session, args.scope, args.target)
            confirm(plan.effect.replace("\n", "\n  "), target=plan.target, given=args.yes)
            with cancelled_by_signals("stopping; what was made is being removed") as cancel:
                report = diagnose_with_probes(session, plan, on_text=note, cancel=cancel)
        else:
            with looking() as (on_checks, cancel):
                report = diagnose(
                    session,
                    args.scope,
                    args.target,
                    probes=not args.no_probes,
                    on_checks=on_checks,
                    cancel=cancel,
                )
    return print_report(report, as_json=args.json, everything=args.all)
