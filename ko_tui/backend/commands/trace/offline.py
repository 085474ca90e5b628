"""Trace packets that are given as ovn-trace(8) takes them, on the southbound database alone."""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated

from msgspec import UNSET, DecodeError, Meta, Struct, UnsetType
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.trace.options import TraceOptions, note_unused_select_id
from ko_tui.backend.commands.trace.reporting import explained_fields
from ko_tui.backend.commands.trace.reports import FlowsReport, SimulatorOutput
from ko_tui.backend.commands.trace.why_not import explain_drops
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.paths.diagnosis.doubts import undefined_path
from ko_tui.backend.paths.diagnosis.flow_notes import note_text
from ko_tui.backend.paths.trace.local import simulation_notes
from ko_tui.backend.paths.trace.request import TraceRequest, with_settings
from ko_tui.errors import KoError, UsageError, reason_of
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.northbound import NbRows
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, simulate_in_network
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.input_limits import TEXT_BYTES
from ko_tui.util.input_text import text_lines
lazy from ko_tui.util.input_files import Selection, input_file


class _BatchRequest(Struct, frozen=True):
    microflow: str
    datapath: str | None = None
    ct: tuple[str, ...] | str | None = None
    lb_dst: str | None = None
    select_id: (
        Annotated[int, Meta(ge=0, le=0xFFFF)] | Annotated[str, Meta(pattern=r"^[0-9]{1,5}$")] | None
    ) = None


class BatchAnswer(Struct, frozen=True):
    """The answer to one line of ``--batch``. ``text`` is what ovn-trace prints; ``ms`` the time that it took.

    For an invalid request the verdict is ``error``, and ``error`` is set.
    """

    verdict: str
    text: str
    ms: float
    error: str | UnsetType = UNSET


def trace_offline(
    query: TraceOptions, cluster: Cluster, cancel: Cancel, frontend: Frontend
) -> FlowsReport | SimulatorOutput:
    """Trace the ``--microflow`` or the ``--batch`` of a query. The database of a live cluster is fetched whole."""
    request = with_settings(TraceRequest("", ""), {"select_id": query.select_id.lstrip("0")})
    options = SimulationOptions(query.ct, query.backend, request.select_id)
    simulator = Simulator(cluster.database("sb", cancel=cancel))
    if query.microflow is None:
        return _run_batch(simulator, query.batch, cancel, frontend)
    if query.raw:
        simulation = simulator.run(query.datapath or None, query.microflow, options)
        note_unused_select_id(request.select_id, simulation.trace(), frontend)
        ok = not simulation.failed and simulation.trace().verdict.effect is Effect.PASSES
        return SimulatorOutput(simulation.text, is_invalid=simulation.failed, ok=ok)
    simulation = _simulate(simulator, query.datapath, query.microflow, options)
    report = _report(simulator, simulation)
    note_unused_select_id(request.select_id, report.explained.trace, frontend)
    if not query.why_not:
        return report
    northbound = NbRows(lambda _: ()) if cluster.live else NorthboundRows(cluster)
    return replace(report, why_not=explain_drops(simulation, report.explained, ObjectNames(), northbound))


def _simulate(simulator: Simulator, datapath: str, microflow: str, options: SimulationOptions) -> Simulation:
    """Return a packet as the network treats it. Raises UsageError if ovn-trace would refuse it."""
    simulation = simulator.run(datapath or None, microflow, options)
    if datapath and not (simulation.steps and simulation.steps[0].state["inport"]):
        # A router may have the name of the switch. Without a name, the port selects the switch.
        by_port = simulator.run(None, microflow, options)
        start = by_port.request[0] if by_port.request and not by_port.failed else None
        simulation = by_port if start and datapath in (start.name, start.name2) else simulation
    if simulation.failed:
        raise UsageError(simulation.text.strip(), tr("Use the microflow syntax of ovn-trace(8)."))
    return simulate_in_network(simulator, simulation) or simulation


def _report(simulator: Simulator, simulation: Simulation) -> FlowsReport:
    flows = explain_trace(simulation.trace())
    notes = simulation_notes(simulator, simulation)
    explained = replace(flows, notes=[*map(note_text, notes), *flows.notes])
    if tie := undefined_path(notes):
        explained = replace(
            explained, diagnosed=Effect.MAY_STOP, headline=tie.title, next_steps=[tie.next_step]
        )
        return FlowsReport(ok=None, findings=[tie, *notes], **explained_fields(explained))
    return FlowsReport(ok=flows.effect is Effect.PASSES, findings=notes, **explained_fields(explained))


def _run_batch(simulator: Simulator, path: str, cancel: Cancel, frontend: Frontend) -> SimulatorOutput:
    """Emit an answer for each line of a file. The result is not ok if a line was not a valid request."""
    all_valid = True
    for line in filter(str.strip, _read_lines(path, frontend)):
        if cancel.cancelled:
            return SimulatorOutput(ok=None)
        answer = answer_line(simulator, line)
        all_valid = all_valid and answer.error is UNSET
        frontend.emit(answer)
    return SimulatorOutput(ok=all_valid)


def _read_lines(path: str, frontend: Frontend) -> Iterator[str]:
    if path == "-":
        yield from frontend.input_lines()
        return
    file = input_file(Path(path), Selection(TEXT_BYTES))
    with file.open() as stream:
        yield from text_lines(stream, file)


def answer_line(simulator: Simulator, line: str) -> BatchAnswer:
    """Trace one request: a JSON object with ``microflow``, and optionally ``datapath``, ``ct``, ``lb_dst`` and
    ``select_id``."""
    started = time.perf_counter()

    def elapsed_ms() -> float:
        return round((time.perf_counter() - started) * 1000, 3)

    try:
        simulation = simulator.run(*_parse_request(line))
    except KoError as error:
        return BatchAnswer("error", "", elapsed_ms(), error.what)
    text = simulation.text
    ms = elapsed_ms()
    if simulation.failed:
        return BatchAnswer("error", text, ms, text.strip())
    return BatchAnswer(simulation.trace().verdict, text, ms)


def _parse_request(line: str) -> tuple[str | None, str, SimulationOptions]:
    """Return datapath, microflow and options of a line. Raises UsageError."""
    try:
        request = json_decoder(_BatchRequest).decode(line)
    except (DecodeError, UnicodeError, RecursionError) as error:
        raise UsageError(tr("Invalid request: {error}", error=reason_of(error))) from None
    states = (request.ct,) if isinstance(request.ct, str) else request.ct or ()
    options = SimulationOptions(
        tuple(filter(None, states)), request.lb_dst or "", int(request.select_id or 0)
    )
    return request.datapath or None, request.microflow, options
