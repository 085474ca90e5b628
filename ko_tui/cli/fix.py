"""``ko-tui fix SOURCE DESTINATION``: which objects to change so that a connection works, and what else that does."""

from __future__ import annotations

import argparse
import sys
from typing import TYPE_CHECKING

from ko_tui.catalog import text_for
from ko_tui.cli.messages import counter, note, note_left, progress
from ko_tui.cli.options import Options, note_ping, opened
from ko_tui.errors import UsageError
from ko_tui.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.what_if.repairs import Repair

SUMMARY = """Show which Kubernetes objects to change so that a connection works, and which other connections that
affects. Each repair is tried on a copy of the OVN databases, as by what-if. The cluster is not changed.
Exit status 0: the connection works, or a repair was found; 1: none was found; 3: it is unknown whether it works."""
OPTIONS: Options = {
    "words WORD...": "SOURCE DESTINATION [PROTOCOL] [PORT], as for trace",
    "--manifest NUMBER=0": "print only the changed objects of this repair, as a file for kubectl apply -f",
    "--pod": "run ovn-northd in a pod of Kube-OVN's own image, which is removed at the end; needs --allow-write",
    "--json": "print JSON (docs/trace-json.md)",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.cluster.lookup import find_destination
    from ko_tui.backend.trace.request import check_request, parse_line
    from ko_tui.backend.what_if.repairs import find_repairs, repairs_json
    from ko_tui.cli.output import print_json, print_lines
    from ko_tui.cli.what_if import copy_for
    from ko_tui.render.what_if import repair_lines

    with opened(args) as session:
        namespace = session.default_namespace
        request = check_request(parse_line(" ".join(args.words), namespace=namespace))
        note_ping(session, request, find_destination(session, request.destination, request.namespace))
        copy = copy_for(session, args)
        try:
            compared = counter(tr("{done:,} of {count:,} pairs compared"))
            found, repairs = find_repairs(session, copy, request, compared)
        finally:
            progress()
            note_left(getattr(copy, "left", ()))
    if args.json:
        print_json(repairs_json(found, repairs))
    elif not args.manifest:
        print_lines(repair_lines(request, found, repairs, session.options.add_cluster_flags))
    elif 0 < args.manifest <= len(repairs):
        return _print_manifest(repairs[args.manifest - 1])
    else:
        raise UsageError(
            tr("No repair {number}: {count} were found.", number=args.manifest, count=len(repairs)),
            tr("Run ko-tui fix without --manifest to see them."),
        )
    return 0 if found.reached or repairs else 3 if found.reached is None else 1


def _print_manifest(repair: Repair) -> int:
    """Print a repair for ``kubectl apply``; its warnings and the commands that it also needs go to standard error.

    Return the exit status: 1 if the manifest is not the whole repair.
    """
    sys.stdout.write("---\n".join(edit.manifest() for edit in repair.edits))
    for text in repair.selects:
        note(text)
    for name in repair.overrides:
        note(text_for("what_if.repair.overrides", name=name))
    for edit in repair.edits:
        if edit.command:
            note(
                tr("The manifest cannot change {name}. Run: {command}", name=str(edit), command=edit.command)
            )
    return 1 if any(edit.command for edit in repair.edits) else 0
