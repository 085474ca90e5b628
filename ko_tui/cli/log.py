"""``ko-tui log kube-ovn|ovn|ovs|linux|all``: logs of every node in one archive."""

from __future__ import annotations

import argparse
import time

from ko_tui.cli.messages import note
from ko_tui.cli.options import opened, refuse_saved, refuse_strict
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.i18n import N_, tr
from ko_tui.util.files import check_free, output_path, replace_file, writable

SUMMARY = (
    "Collect the logs and the state of every node into one archive, and list what could not be collected."
)
OPTIONS = {
    "what {kube-ovn,ovn,ovs,linux,all}": "",
    "-o --output FILE": "file or directory; default: kubectl-ko-log-TIME.tar.gz",
    "--force": "replace an existing file",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.log_archive import collect_logs, group_by_reason
    from ko_tui.ovn.explain.logs import explain_archive
    from ko_tui.render.explain.state import archive_lines
    from ko_tui.render.lines import plain

    refuse_saved(args, "log")
    refuse_strict(args, "log runs tar and ps on each node")
    path = output_path(args.output, f"kubectl-ko-log-{time.strftime('%Y%m%d-%H%M%S')}.tar.gz")
    check_free(path, force=args.force)
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        done = collect_logs(session, args.what, path, on_text=note, cancel=cancel)
    for problem in group_by_reason(done.failed):
        note(tr("not collected: {problem}", problem=problem))
    if not done.files:
        note(N_("The log directories are empty on all nodes."))
    is_large = done.size >= 100_000
    size = f"{done.size / 1e6:.1f} MB" if is_large else f"{done.size / 1e3:.1f} kB"
    print(tr("{path}: {files} files, {size}", path=done.path, files=done.files, size=size))
    summary = path.with_name(f"{path.name}.txt")
    lines = [plain(line) for line in archive_lines(list(explain_archive(path)))]
    with writable(summary):
        replace_file(summary, "\n".join([*lines, ""]).encode())
    print(tr("{path}: what their messages mean", path=summary))
    return 3 if done.failed or not done.files else 0
