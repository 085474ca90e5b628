"""Jumps from a row of one feature to the screen of another."""

lazy from collections.abc import Callable, Sequence

from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.flows.pipeline import TracedFlows
from ko_tui.errors import ClusterError, KoError
from ko_tui.ovn.explain.dataflow import omitted_tables
from ko_tui.ovn.output.dump_flows import logical_keys
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.model.flows.logical import DatapathInfo
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.connection.tracing import trace_request
lazy from ko_tui.backend.paths.trace.request import TraceRequest
lazy from ko_tui.ovn.explain.model import ExplainedStage


def open_trace(
    screen: BaseScreen, request: TraceRequest, otherwise: Callable[[], None] | None = None
) -> None:
    """Trace a packet, and open the result. ``otherwise`` replaces the error if the cluster allows no such trace."""

    def fail(error: KoError) -> None:
        if otherwise and isinstance(error, ClusterError):
            otherwise()
        else:
            screen.notices.show_error(error)

    def trace(session: Cluster, cancel: Cancel) -> Connection:
        return trace_request(session, request, cancel=cancel)

    screen.run_task(
        "trace",
        trace,
        lambda result: screen.app.push_screen(make_screen("trace result", result)),
        label=tr("tracing"),
        on_error=fail,
        opens_screen=True,
    )


def open_traced_flows(screen: BaseScreen, selected: ExplainedStage, stages: Sequence[ExplainedStage]) -> None:
    """Open the datapath of a stage on its flow, with all flows marked that the packet matched there."""
    uuids = [selected.stage.uuid]
    omitted: set[tuple[str, int]] = set()
    for index, stage in enumerate(stages):
        if stage.datapath == selected.datapath:
            uuids.append(stage.stage.uuid)
            omitted.update((stage.pipeline, table) for table in omitted_tables(stages, index))
    traced = TracedFlows(uuids, omitted)

    def show(datapaths: Sequence[DatapathInfo]) -> None:
        for datapath in datapaths:
            if selected.datapath in (datapath.name, datapath.uuid):
                screen.app.push_screen(
                    make_screen("logical flows", datapath, selected.stage.name, traced=traced)
                )
                return
        screen.notices.warn(tr("The datapath of this flow is not known."))

    screen.run_task(
        "jump",
        lambda session, _cancel: datapaths(session).value,
        show,
        label=tr("looking for its datapath"),
        opens_screen=True,
    )


def open_logical_flow(screen: BaseScreen, match: str, stage: str, uuid: str) -> None:
    """Go to the logical flow ``uuid`` of ``stage``, in the datapath that the OpenFlow ``match`` selects."""

    def visit(datapath: str) -> None:
        if datapath:
            screen.navigator.begin_visit("flows", f"{datapath} {stage} /{uuid}")
        else:
            screen.notices.warn(tr("The datapath of this flow is not known."))

    screen.run_task(
        "jump",
        lambda session, _cancel: _find_datapath(session, match, stage),
        visit,
        label=tr("looking for its datapath"),
        opens_screen=True,
    )


def _find_datapath(session: Cluster, match: str, stage: str) -> str:
    """Return the datapath that an OpenFlow match selects, else the first one that has the stage, else ""."""
    tunnel_key = logical_keys(match).get("metadata")
    kind = "router" if stage.startswith("lr_") else "switch"
    of_kind = [datapath for datapath in datapaths(session).value if datapath.kind == kind]
    selected = [datapath for datapath in of_kind if datapath.tunnel_key == tunnel_key]
    return next((datapath.name for datapath in selected or of_kind), "")
