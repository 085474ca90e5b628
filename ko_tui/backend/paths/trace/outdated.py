"""Check that both traces are still current, before a node is blamed for OpenFlow that differs."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.progress import check_cancelled, current_cancel
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.port_bindings import PortBindings, port_bindings
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, load_simulator, reload_simulator, update_bindings
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.ofproto import NoDatapathTrace, trace_datapath
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
from ko_tui.backend.paths.trace.ofproto_passes import describe_culprit
from ko_tui.backend.paths.trace.recorded import has_whole_path, how_to_record
from ko_tui.errors import KoError
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

LAG_SECONDS = 2.0  # the time that a node gets to apply a change


def trace_requested_datapath(cluster: Cluster, result: Leg, cancel: Cancel) -> DatapathTrace:
    """Return :func:`trace_datapath`, without the differences from an outdated trace.

    Raises NoDatapathTrace for a connection that a snapshot has not recorded.
    """
    if not has_whole_path(cluster, result.plan):
        raise NoDatapathTrace(
            tr("ofproto/trace needs a live cluster, or a recording of this connection."),
            how_to_record(result.plan),
        )
    trace = trace_datapath(cluster, result, cancel=cancel)
    if trace.findings and (why := why_outdated(result, trace)):
        passes = [
            replace(each, lookups=[replace(lookup, fit="", fit_reason="") for lookup in each.lookups])
            for each in trace.passes
        ]
        return DatapathTrace(passes, why, commands=trace.commands)
    return trace


def why_outdated(result: Leg, trace: DatapathTrace) -> str:
    """Return why a logical trace or its OpenFlow ``trace`` may be outdated; "" if a difference is the node's.

    This reads the SB database and the nodes again. Only changes on the path of the packet count.
    """
    cluster = result.model.cluster
    if not cluster.live or describe_culprit(trace.passes[-1].lookups):
        return ""
    if result.simulation is None:
        return tr("Not compared with the logical trace.")
    chassis = _chassis_passed(result, known_bindings(result.model))
    try:
        with fresh_facts(), question():
            reload_simulator(cluster, current_cancel())
            update_bindings(cluster)
            simulator = load_simulator(cluster).value
            has_moved = _chassis_passed(result, port_bindings(cluster)) != chassis
    except KoError as error:
        check_cancelled()
        return tr("Not compared: the SB database could not be read again. {why}", why=error.what)
    if has_moved or not _takes_same_flows(simulator, result.plan.packet.inport, result.simulation):
        return tr("Not compared: this path changed in the SB database during the trace. Try again.")
    return _why_not_repeated(result, trace)


def _why_not_repeated(result: Leg, trace: DatapathTrace) -> str:
    """Return "" if the nodes still treat the packet alike, LAG_SECONDS after ``trace``."""
    cancel = current_cancel() or Cancel()
    cancel.wait(max(0.0, trace.ended_at + LAG_SECONDS - now()))
    try:
        later = trace_datapath(result.model.cluster, result, cancel=cancel)
    except KoError as error:
        check_cancelled()
        return tr("Not compared: the OpenFlow could not be read again. {why}", why=error.what)
    if _ends(later) != _ends(trace) or (later.agrees and not trace.agrees):
        return tr("Not compared: a node changed the OpenFlow of this path during the trace. Try again.")
    return ""


def _ends(trace: DatapathTrace) -> list[tuple[str, str, set[str]]]:
    return [(each.node, each.end, {port.lsp for port in each.outputs}) for each in trace.passes]


def _chassis_passed(result: Leg, bindings: PortBindings) -> list[str]:
    names = (
        result.plan.packet.inport,
        *(port for _, port, _ in result.flows.trace.passed),
        *result.traced.outputs,
    )
    return [bindings.ports[name].chassis for name in names if name in bindings.ports]


def _takes_same_flows(simulator: Simulator, inport: str, earlier: Simulation) -> bool:
    port = simulator.southbound.ports.get(inport)
    if port is None or earlier.request is None:
        return False
    _, packet, options = earlier.request
    with SIMULATOR_LOCK:
        return _flows(simulator.send(port.datapath, packet, options)) == _flows(earlier)


def _flows(simulation: Simulation) -> list[tuple[str, str]]:
    return [(step.flow.uuid, step.flow.actions_text) for step in simulation.steps if step.flow]
