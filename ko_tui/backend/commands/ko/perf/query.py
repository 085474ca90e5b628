"""``ko-tui perf``: latency and throughput between two nodes, and the recovery time after a lost leader."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Annotated, ClassVar, cast

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.perf.model import (
    PARTS,
    PerfPart,
    PerfResult,
    PerfRow,
    PerfSection,
    Recovery,
)
from ko_tui.backend.commands.ko.perf.plan import SECONDS, SIZES, plan_perf
from ko_tui.backend.commands.ko.perf.run import run_perf
from ko_tui.backend.commands.ko.perf.units import row_cells
from ko_tui.backend.commands.query import Frontend, Live, Need, Query, Result, Write, argument, option
from ko_tui.backend.commands.temporary.leftover_notes import note_left, offer_cleanup
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr

_MEASUREMENTS = N_("measurements")


class PerfOutcome(Result, frozen=True):
    """The measurements, with the fields of PerfResult. ``ok`` is None unless all of them are ``complete``."""

    image: str
    client: str
    server: str
    sections: Sequence[PerfSection]
    recoveries: Sequence[Recovery]
    problem: str
    left: Sequence[str]
    complete: bool
    measurements: PerfResult

    not_in_json: ClassVar = ("measurements",)


class Perf(Query[PerfOutcome], frozen=True):
    """Measure latency and throughput between two nodes. Creates pods and a Service, and removes them afterwards. The
    test saturates the network between the nodes. --kill-leaders also deletes the leader pods. It starts only after
    you confirm the plan.
    """

    image: Annotated[str, argument("image with qperf, iperf3 and iperf (default: as in kubectl ko)")] = ""
    client: Annotated[str, option("the node that sends", metavar="NODE")] = ""
    server: Annotated[str, option("the node that receives", metavar="NODE")] = ""
    parts: Annotated[
        str, option("one or more of pod,host,service,multicast,host-multicast, or none (default: all)")
    ] = ""
    sizes: Annotated[str, option("message sizes in bytes, such as 64,1k,4k", group=_MEASUREMENTS)] = ""
    seconds: Annotated[int, option("duration of each measurement", group=_MEASUREMENTS)] = SECONDS
    kill_leaders: Annotated[
        bool, option("also delete the leader pods, and measure the recovery time", group=_MEASUREMENTS)
    ] = False

    def needs(self) -> Iterator[Need]:
        yield Write(tr("perf creates pods"), confirms=True)
        yield Live("perf")

    def validate(self, options: SessionOptions) -> None:
        parse_parts(self.parts)
        parse_sizes(self.sizes)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> PerfOutcome:
        offer_cleanup(cluster, frontend)
        plan = plan_perf(
            cluster,
            image=self.image,
            client=self.client,
            server=self.server,
            parts=parse_parts(self.parts),
            sizes=parse_sizes(self.sizes),
            seconds=self.seconds,
            kill_leaders=self.kill_leaders,
        )
        frontend.confirm(plan.effect, target=plan.target)
        with frontend.interruptible(tr("stopping; removing the created objects")):
            on_row = partial(_note_row, frontend)
            run = run_perf(cluster, plan, on_text=frontend.note, on_row=on_row, cancel=cancel)
        note_left(run.left, frontend)
        return PerfOutcome(
            image=run.image,
            client=run.client,
            server=run.server,
            sections=run.sections,
            recoveries=run.recoveries,
            problem=run.problem,
            left=run.left,
            complete=run.complete,
            measurements=run,
            ok=True if run.complete else None,
        )


def _note_row(frontend: Frontend, section: PerfSection, row: PerfRow) -> None:
    frontend.note("  ".join(f"{heading} {value}" for heading, value in row_cells(section, row).items()))


def parse_parts(text: str) -> tuple[PerfPart, ...]:
    """Return the parts named by ``pod,host`` or ``none``; all for "". Raises UsageError."""
    if not text:
        return tuple(PARTS)
    names = [] if text == "none" else text.split(",")
    for name in names:
        if name not in PARTS:
            raise UsageError(
                tr("Unknown measurement: {word!r}.", word=name),
                tr("Choose from {parts}, or none.", parts=", ".join(PARTS)),
            )
    return cast(tuple[PerfPart, ...], tuple(dict.fromkeys(names)))


def parse_sizes(text: str) -> tuple[int, ...]:
    """Return ``64,1k`` in bytes; the default sizes for "". Raises UsageError."""
    if not text:
        return SIZES
    sizes = []
    for word in text.lower().split(","):
        number = word.removesuffix("k")
        if not (number.isascii() and number.isdecimal()):
            raise UsageError(tr("{word!r} is not a size in bytes.", word=word), tr("For example: 64,512,1k."))
        sizes.append(int(number) * (1024 if word.endswith("k") else 1))
    return tuple(dict.fromkeys(sizes))
