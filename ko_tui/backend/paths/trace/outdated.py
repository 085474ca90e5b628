"""Check that a logical trace is still current, before a node is blamed for OpenFlow that differs from it."""

from __future__ import annotations

from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.progress import check_cancelled, current_cancel
from ko_tui.backend.model.facts.port_bindings import PortBindings, port_bindings
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, load_simulator, reload_simulator, update_bindings
from ko_tui.backend.paths.trace.model import TraceResult
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
from ko_tui.backend.paths.trace.ofproto_passes import describe_culprit
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.simulate.simulator import Simulation, Simulator


def why_outdated(result: TraceResult, trace: DatapathTrace) -> str:
    """Return why a logical trace may be older than the OpenFlow of ``trace``; "" if a difference is the node's.

    This reads the SB database again. Only changes on the path of the packet count.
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
    return ""


def _chassis_passed(result: TraceResult, bindings: PortBindings) -> list[str]:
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
