"""``ko-tui perf [IMAGE]``: latency and throughput between two nodes; how long a lost leader is felt."""

from __future__ import annotations

import argparse
from typing import cast

from ko_tui.backend.operations.perf.model import PARTS, PerfPart
from ko_tui.backend.operations.perf.plan import SECONDS, SIZES
from ko_tui.backend.operations.perf.units import row_cells
from ko_tui.cli.cleanup import offer
from ko_tui.cli.messages import confirm, note, note_left
from ko_tui.cli.options import CONFIRMED, opened, refuse_read_only
from ko_tui.cli.output import print_result
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.render.perf import result_lines

SUMMARY = """Measure latency and throughput between two nodes. Creates pods and a Service, and removes them afterwards.
The network between the nodes is busy meanwhile. --kill-leaders also deletes the leader pods. Nothing starts before you
confirm the plan."""
OPTIONS = {
    "image?": "image with qperf, iperf3 and iperf (default: the one of kubectl ko)",
    "--client NODE": "the node that sends",
    "--server NODE": "the node that receives",
    "--parts PARTS": f"some of {','.join(PARTS)}, or none (default: all)",
    "--sizes SIZES": "message sizes in bytes, such as 64,1k,4k",
    f"--seconds SECONDS={SECONDS}": "duration of each measurement",
    "--kill-leaders": "also delete the leader pods, and measure the recovery time",
    "--json": "",
}


def run(args: argparse.Namespace) -> int:
    from ko_tui.backend.operations.perf.plan import plan_perf
    from ko_tui.backend.operations.perf.run import run_perf
    from ko_tui.backend.operations.temporary.run import require_write_access

    refuse_read_only(args, tr("perf creates pods"), CONFIRMED)
    parts = parts_of(args.parts)
    sizes = sizes_of(args.sizes)
    with opened(args) as session:
        require_write_access(session, "perf makes pods in the cluster")
        offer(session)
        plan = plan_perf(
            session,
            image=args.image,
            client=args.client,
            server=args.server,
            parts=parts,
            sizes=sizes,
            seconds=args.seconds,
            kill_leaders=args.kill_leaders,
        )
        confirm(plan.effect.replace("\n", "\n  "), target=plan.target, given=args.yes)
        with cancelled_by_signals("stopping; what was made is being removed") as cancel:
            result = run_perf(
                session,
                plan,
                on_text=note,
                on_row=lambda part, row: note(
                    "  ".join(map("{0[0]} {0[1]}".format, row_cells(part, row).items()))
                ),
                cancel=cancel,
            )
    print_result(args.json, result.to_json, lambda: result_lines(result))
    note_left(result.left)
    return 0 if result.complete else 3


def parts_of(text: str) -> tuple[PerfPart, ...]:
    """Raises UsageError for a word that is no part."""
    if not text:
        return tuple(PARTS)
    words = [] if text == "none" else text.split(",")
    for word in words:
        if word not in PARTS:
            raise UsageError(
                tr("Unknown measurement: {word!r}.", word=word),
                tr("Choose from {parts}, or none.", parts=", ".join(PARTS)),
            )
    return cast(tuple[PerfPart, ...], tuple(dict.fromkeys(words)))


def sizes_of(text: str) -> tuple[int, ...]:
    """``64,1k`` in bytes. Raises UsageError."""
    if not text:
        return SIZES
    sizes = []
    for word in text.lower().split(","):
        number, scale = (word[:-1], 1024) if word.endswith("k") else (word, 1)
        if not (number.isascii() and number.isdigit()):
            raise UsageError(
                tr("{word!r} is not a size in bytes.", word=word), tr("Write them as 64,512,1k.")
            )
        sizes.append(int(number) * scale)
    return tuple(dict.fromkeys(sizes))
