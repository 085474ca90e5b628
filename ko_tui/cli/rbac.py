"""``ko-tui rbac``: the permissions that ko-tui needs, as YAML to apply."""

from __future__ import annotations

import argparse
import sys
import textwrap

from ko_tui.backend.cluster.options import kube_ovn_namespace
from ko_tui.backend.guard.tables import FIXED, PINGER, PINGER_OPTIONS
from ko_tui.cli.options import ONE_OF, Options

SUMMARY = (
    "Print the RBAC that ko-tui needs, and an admission policy that limits its users to read-only commands."
)
OPTIONS: Options = {
    ONE_OF: {
        "--read-only": "read-only access (the default)",
        "--capture": "read-only access, and packet captures",
        "--operator": "also restart, kick, restore, perf and diagnose with probes",
    },
    "--explain": "list the commands that may run read-only",
    "--group GROUP": "the group to bind (default: ko-tui:PROFILE)",
}


def run(args: argparse.Namespace) -> int:
    if args.explain:
        from ko_tui.backend.guard.check import read_only_commands

        for tool, commands in read_only_commands().items():
            print(textwrap.fill(" ".join(commands), 100, initial_indent=f"{tool}: ", subsequent_indent="    ",
                                break_on_hyphens=False))  # fmt: skip
        print("Other commands, with a regular expression for each word:")
        print("\n".join(f"    {' '.join(entry.words)}" for entry in FIXED))
        print(f"    {PINGER} {' '.join(PINGER_OPTIONS)}")
        return 0
    from ko_tui.backend.guard.rbac import Profile, rbac_yaml

    profile: Profile = "operator" if args.operator else "capture" if args.capture else "read-only"
    namespace = kube_ovn_namespace(args) or "kube-system"
    sys.stdout.write(rbac_yaml(profile, namespace=namespace, group=args.group))
    return 0
