"""``ko-tui what-if FILE`` and ``what-if -- nbctl ...``: who would lose and who would gain connections by a change."""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from ko_tui.cli.cleanup import offer
from ko_tui.cli.messages import confirm, counter, note, note_left, progress
from ko_tui.cli.options import opened
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster
    from ko_tui.backend.reach.connectivity import ConnectivityResult
    from ko_tui.backend.session import Session
    from ko_tui.backend.what_if.ovn_copy import OvnCopy
    from ko_tui.backend.what_if.trial import AppliedChange

SUMMARY = """Show which connections a change would break and which it would allow: that of a file, or of commands of
ovn-nbctl behind --, as in ko-tui what-if -- nbctl acl-del ovn-default. The OVN databases are copied to
this machine, the change is made in the copy, and a real ovn-northd computes its flows. The cluster is not changed.
Exit status 0: no connection changes; 1: some do; 2: an object is refused. With --check it is that of the tests."""


def read_words(words: list[str]) -> list[str]:
    """Put the commands of ovn-nbctl behind ``--`` into one word, so that their options stay theirs."""
    if "--" not in words:
        return words
    place = words.index("--")
    return [*words[:place], f"--nbctl={shlex.join(words[place + 1 :])}"]


OPTIONS = {
    "file? FILE": "manifests, as for kubectl apply: NetworkPolicy, AdminNetworkPolicy, SecurityGroup, Service, "
    "Pod, Subnet, Vpc, OvnEip, and Ovn or Iptables rules for FIP, SNAT and DNAT; - reads standard input",
    "--delete": "delete the objects instead of applying them",
    "--nbctl NBCTL": argparse.SUPPRESS,
    "--all": "list every endpoint by name",
    "--check TESTS": "also run the tests of ko-tui check on the changed copy",
    "--pod": "run ovn-northd in a pod of Kube-OVN's own image, which is removed at the end; needs --allow-write",
    "--json": "print JSON (docs/trace-json.md)",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.reach.comparison import NetworkComparison, comparison_json
    from ko_tui.backend.reach.connectivity import check_connectivity, read_tests
    from ko_tui.backend.what_if.limits import ObjectRefusedError
    from ko_tui.backend.what_if.manifests import read_manifests, read_text
    from ko_tui.backend.what_if.trial import prepare_change, try_change
    from ko_tui.cli.output import exit_status, print_json, print_lines
    from ko_tui.render.connectivity import connectivity_json, connectivity_lines
    from ko_tui.render.lines import BLANK
    from ko_tui.render.what_if import comparison_lines

    commands = _commands(args.file, shlex.split(args.nbctl))
    text = read_text(args.file) if args.file else ""
    tests = read_tests(Path(args.check)) if args.check else None
    checked: list[ConnectivityResult] = []

    def check(changed: Cluster) -> None:
        if tests is not None:
            checked.extend(check_connectivity(changed, tests))

    with opened(args) as session:
        copy = copy_for(session, args)
        try:
            change: Callable[[], AppliedChange | None] = partial(copy.nbctl, commands)
            if not commands:
                manifests = read_manifests(text, args.file, session.default_namespace)
                change = prepare_change(session, copy, manifests, delete=args.delete)
            compared = counter(tr("{done:,} of {count:,} pairs compared"))
            result = try_change(session, copy, change, compared, check)
        except ObjectRefusedError as error:
            if not args.json:
                raise
            result = NetworkComparison(refused=[error.what])
        finally:
            progress()
            note_left(getattr(copy, "left", ()))
    if args.json:
        found = comparison_json(result)
        print_json({**found, "tests": connectivity_json(checked)} if checked else found)
    else:
        print_lines(comparison_lines(result, everyone=args.all))
        if tests is not None:
            print_lines([BLANK, *connectivity_lines(checked, everything=args.all)])
    if result.refused:
        return 2
    if tests is not None:
        return exit_status(result.passed for result in checked)
    return 1 if result.effects else 0


def copy_for(session: Session, args: argparse.Namespace) -> OvnCopy:
    """Return where changes are tried: on this machine, or with ``--pod`` in a pod, after a question."""
    from ko_tui.backend.operations.temporary.run import require_write_access
    from ko_tui.backend.what_if.ovn_copy import OvnCopy, PodCopy, ovn_image

    if not args.pod:
        return OvnCopy(session)
    require_write_access(session, N_("--pod makes a pod in the cluster"))
    offer(session)
    image = ovn_image(session)
    confirm(
        tr(
            "Creates 1 pod in {namespace} from the image {image}. It is removed at the end.",
            namespace=session.namespace,
            image=image,
        ),
        target="what-if",
        given=args.yes,
    )
    return PodCopy(session, image=image, on_text=note)


def _commands(file: str, words: Sequence[str]) -> Sequence[str]:
    """Return the commands for ovn-nbctl(8), none with a file. Raises UsageError."""
    if file and not words:
        return ()
    if file or len(words) < 2 or words[0] not in ("nbctl", "ovn-nbctl"):
        raise UsageError(
            tr("Name one change: a file, or commands of ovn-nbctl behind --."),
            tr("For example: ko-tui what-if policy.yaml, or ko-tui what-if -- nbctl pg-del np1.prod"),
        )
    return words[1:]
