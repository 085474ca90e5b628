"""``ko-tui tuning check``, and the kernel modules of Kube-OVN 1.10 to 1.12."""

from __future__ import annotations

import argparse

from ko_tui.backend.operations.env_check import ACTIONS, env_check, module_plan, remove_module
from ko_tui.cli.messages import confirm, note
from ko_tui.cli.options import opened, refuse_read_only, refuse_saved, refuse_strict
from ko_tui.cli.output import print_report
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible

SUMMARY = """Check the performance settings of each node. The kernel modules of Kube-OVN 1.10 to 1.12 (install-fastpath
and others) are offered only on those releases; commands that need Docker are printed, not run."""
OPTIONS = {
    f"action {{check,{','.join(ACTIONS)}}}": "",
    "system?": "centos7, centos8; centos for remove",
    "arguments?...": "kernel-devel version",
    "--json": "",
    "--all": "also list passed checks",
}


def run(args: argparse.Namespace) -> int:
    if args.action != "check":
        what = tr("tuning {action} changes files on every node", action=args.action)
        refuse_read_only(args, what)
        refuse_saved(args, f"tuning {args.action}")
    refuse_strict(args, "tuning check runs ethtool on each node")
    with opened(args) as session:
        if args.action == "check":
            return print_report(env_check(session, tuning=True), as_json=args.json, everything=args.all)
        plan = module_plan(session, args.action, args.system, tuple(args.arguments))
        if not args.action.startswith("remove"):
            print("Run these on a machine with Docker and the nodes' kernel headers:")
            for line in plan:
                print(f"  {visible(line)}")
            raise UsageError(
                tr("ko-tui does not start privileged containers. No changes were made."),
                tr("These commands do the same as kubectl ko."),
            )
        confirm("; ".join(plan), target=args.action, given=args.yes)
        failed = remove_module(session, args.action, on_text=lambda text: print(visible(text)))
        for problem in failed:
            note(problem)
        return 3 if failed else 0
