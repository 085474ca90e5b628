"""``ko-tui reload``: restart the components of Kube-OVN, one at a time."""

from __future__ import annotations

import argparse

from ko_tui.cli.messages import confirm, note
from ko_tui.cli.options import opened, refuse_read_only, refuse_saved
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible

SUMMARY = "Restart the components of Kube-OVN in order. Stops at the first that does not become ready."
TARGET = "kube-ovn"
OPTIONS = {"--seconds SECONDS=300.0": "time limit of each component"}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.restart import describe_reload, reload

    refuse_read_only(args, tr("reload restarts pods"))
    refuse_saved(args, "reload")
    confirm(describe_reload(), target=TARGET, given=args.yes)
    with (
        opened(args) as session,
        cancelled_by_signals("stopping; what was begun goes on in the cluster") as cancel,
    ):
        steps = reload(session, on_text=note, cancel=cancel, seconds=args.seconds)
    for step in steps:
        print(visible(f"{step.state:<12} {step.component} {step.detail}".rstrip()))
    return 0 if all(step.state in ("done", "absent") for step in steps) else 3
