"""``ko-tui acl-sample decode|listen``: the NetworkPolicy behind a sample that OVN takes at an ACL."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from ko_tui.cli.messages import report
from ko_tui.cli.options import opened, refuse_saved, refuse_strict
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.escaping import json_text, visible

if TYPE_CHECKING:
    from ko_tui.backend.drops.acl_samples import AclSample
    from ko_tui.backend.session import Session

SUMMARY = """Show which ACL and NetworkPolicy a sample comes from (decode), or list the samples of a node as they come
(listen). OVN takes samples where Kube-OVN runs with --enable-acl-sampling."""
OPTIONS = {
    "action {decode,listen}": "",
    "number? COOKIE|METADATA": "for decode: 0x640abcde000000c8",
    "--node NAME": "for listen",
    "--json": "",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.drops.acl_samples import decode_acl_sample, listen_to_acls

    if args.action == "decode":
        if not args.number:
            raise UsageError(
                tr("acl-sample decode needs a number."), tr("The cookie or the metadata of a sample.")
            )
        with opened(args) as session:
            sample = decode_acl_sample(session, args.number)
        show(sample, args)
        return 0 if sample.acl is not None or sample.rule is not None else 1
    if not args.node:
        raise UsageError(tr("acl-sample listen needs --node."), tr("It listens on one node."))
    refuse_saved(args, "acl-sample listen")
    refuse_strict(args, "acl-sample listen reads samples of packets")
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:

        def decode(cookie: str, session: Session = session) -> None:
            try:
                show(decode_acl_sample(session, cookie), args)
            except KoError as error:
                report(error)

        listen_to_acls(session, args.node, cancel=cancel, on_cookie=decode)
    return 0


def show(sample: AclSample, args: argparse.Namespace) -> None:
    """Print a sample: with --json an object a line."""
    from ko_tui.ovn.explain.objects import owner_label

    if args.json:
        print(json_text(sample.to_json()), flush=True)
        return
    acl = sample.acl
    rule = sample.rule
    facts = {
        N_("OBJECT"): owner_label(sample.owner),
        "ACL": f"{acl.uuid[:8]}  {acl.detail}" if acl is not None else "",
        N_("DROPPED BY"): f"{tr(rule.text)}, {rule.where}" if rule is not None else "",
        "APPLICATION": f"{sample.application_id or ''} {sample.application}".strip(),
        "DATAPATH": sample.datapath,
        "METADATA": f"{sample.metadata} ({sample.metadata:#x})",
    }
    if acl is None and rule is None:
        print(tr("No ACL and no logical flow has this number."))
    print("\n".join(f"{name:<12} {visible(value)}" for name, value in facts.items() if value), flush=True)
