"""Share a working trace between the pods that neither a flow nor a problem distinguishes."""

from collections.abc import Hashable, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.simulator import SIMULATOR_LOCK, load_simulator
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.reach.likeness import kinds_of
from ko_tui.backend.paths.reach.results import Example
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace.quick import QuickTracer
from ko_tui.ovn.addresses import ip_field, is_plain_address
from ko_tui.ovn.packet import MAC, host_of
from ko_tui.ovn.simulate.stand_in import SendingPort, StandIn

MIN_PODS = 8  # fewer are faster to trace one by one
MAX_STAND_INS = 4  # of one kind of pod; each is tried for every later pod


class SharedTraces:
    """Traces ``sources`` to the destination of a ``tracer``. A pod that fails always has its own trace."""

    def __init__(self, tracer: DestinationTracer, sources: Sequence[Endpoint]) -> None:
        self._tracer = tracer
        pods = [
            end
            for end in sources
            if end.kind == "pod"
            and not end.attached
            and set(end.ips).isdisjoint(tracer.target.destination.ips)  # that packet stays in the pod
            and MAC.fullmatch(end.mac)
            and all(map(is_plain_address, end.ips))
        ]
        shares = len(pods) >= MIN_PODS and not tracer.traces_arp
        masks = kinds_of(current_model(tracer.cluster), pods, ()).when_passed if shares else ()
        self._kinds = {
            pod.key: (mask, pod.namespace, pod.cidr, pod.gateway, pod.phase, *map(ip_field, pod.ips))
            for mask in masks
            for index, pod in enumerate(pods)
            if mask >> index & 1
        }
        self._working: dict[Hashable, list[tuple[StandIn, Example]]] = {}

    def trace(self, source: Endpoint) -> ConnectionSummary:
        """Return whether a source reaches the destination. Raises ClusterError."""
        simulator = load_simulator(self._tracer.cluster).value if source.key in self._kinds else None
        port = simulator and simulator.southbound.ports.get(source.lsp)
        if not (simulator and port and port.chassis):
            return self._tracer.trace(source)[0].summary
        sender = SendingPort(port, simulator.southbound.chassis_of(port.name), (source.mac, *source.ips))
        working = self._working.setdefault((self._kinds[source.key], port.datapath, port.type), [])
        with SIMULATOR_LOCK:
            for stand_in, example in working:
                if stand_in.stands_for(sender):
                    return example.summary
        example, check = self._tracer.trace(source)
        if not example.summary.fault and _is_decided_by_flows(source, check) and len(working) < MAX_STAND_INS:
            with SIMULATOR_LOCK:
                working.append((StandIn(simulator.southbound, simulator.index, sender, check.runs), example))
        return example.summary


def _is_decided_by_flows(source: Endpoint, check: QuickTracer) -> bool:
    """A gateway pod and the proxy of a node have rules of their own, and a pod may be its own endpoint."""
    is_own_endpoint = any(
        host_of(address) in source.ips for leg in check.legs for address in leg.service_endpoints
    )
    return bool(check.runs) and not (
        is_own_endpoint or check.gateways or any(leg.plan.proxied for leg in check.legs)
    )
