"""``ko-tui preflight``: what may this user do with ko-tui on this cluster?"""

from __future__ import annotations

import argparse

from ko_tui.cli.options import opened
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible

SUMMARY = "Check what your user is allowed to do, and list which parts of ko-tui work."
MARKS = {True: "yes", False: "no ", None: "?  "}
OPTIONS = {"--json": ""}


def run(args: argparse.Namespace) -> int:
    """0 when everything that reading needs is allowed, 1 when something is not, 3 when that is not known."""
    from ko_tui.backend.cluster.audit import audit_path
    from ko_tui.backend.guard.permissions import check_permissions
    from ko_tui.cli.output import exit_status, print_json

    with opened(args) as session:
        try:
            namespace = session.namespace
        except KoError:
            namespace = session.options.kube_ovn_namespace or "kube-system"
        info = session.source.info
        answers = check_permissions(session.source, namespace)
    if args.json:
        rows = [
            {
                "feature": a.permission.feature,
                "permission": str(a.permission),
                "namespace": namespace if a.permission.in_namespace else "",
                "needed": a.permission.needed,
                "allowed": a.allowed,
                "problem": a.problem,
            }
            for a in answers
        ]
        told = {"context": info.label, "user": info.user, "audit_log": str(audit_path()), "permissions": rows}
        print_json(told)
    else:
        values = {"user": info.user, "label": info.label, "server": info.server, "namespace": namespace}
        print(visible(tr("{user} on {label} ({server}), Kube-OVN in {namespace}", **values)))
        for a in answers:
            where = tr(" in {namespace}", namespace=namespace) if a.permission.in_namespace else ""
            note = "" if a.permission.needed else tr("  (for actions that write)")
            problem = f"  {tr(a.problem)}" if a.problem else ""
            print(visible(f"  {MARKS[a.allowed]}  {a.permission}{where}{note}{problem}"))
        print(visible(tr("Every command is logged in {value}", value=audit_path())))
    return exit_status(a.allowed for a in answers if a.permission.needed)
