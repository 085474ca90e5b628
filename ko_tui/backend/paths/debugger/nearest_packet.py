"""Find the packet that takes a rival flow, and differs least from the traced one."""

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.question import cached_facts
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.model.simulator import SIMULATOR_LOCK
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.preview import simulate_plan
from ko_tui.backend.paths.debugger.edits import Edit, EditFinder
from ko_tui.backend.paths.diagnosis.traced_packet import WORKLOAD_KINDS
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.plan import preview_plan
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.symbolic_packet import register_bits
from ko_tui.ovn.language.match import And, Compare, Expression, FieldRef, Or
from ko_tui.ovn.packet import PORT_PROTOCOLS, is_address
from ko_tui.ovn.simulate.clauses import fields_of
from ko_tui.ovn.simulate.rivals import Rival, compare_flow, conditions, find_rivals
from ko_tui.texts.i18n import tr

MAX_ATTEMPTS = 80  # simulated packets
MAX_SWITCHES = 4  # from which a packet is sent if it does not reach the table
MAX_SETTERS = 4
_ANY_PORT = 80


def nearest_request(cluster: Cluster, leg: Leg, rival: Rival) -> TraceRequest:
    """Return a request whose simulated packet takes the flow. Raises NotFoundError with the reason if none is found."""
    source = leg.plan.source
    known = cluster.known_inventory()
    inventory = known.value if known else cluster.inventory()
    names = cached_names(cluster, source, leg.plan.destination)
    if impossible := _impossible(rival):
        raise NotFoundError(tr("No packet can take this flow: {why}.", why=impossible.reasons(names)[0]))
    endpoints = sorted(
        (each for each in inventory.endpoints if each.vpc in ("", source.vpc) and not each.host_network),
        key=partial(_distance, source),
    )
    with cached_facts():
        search = _Search(cluster, rival, endpoints)
        if request := search.run(_starting_requests(leg, rival)):
            return request if request.is_ordinary else replace(request, engine="local")  # as it was checked
    raise NotFoundError(tr("No packet was found for this flow: {why}.", why=search.obstacle(names)))


def _impossible(rival: Rival) -> Rival | None:
    """Return the rival with only the clauses that need a member of an empty set; None if it can match."""
    if rival.standing == "ignored":
        return rival
    equalities = (term for term in rival.failed if isinstance(term, Compare) and term.op == "==")
    empty = tuple(term for term in equalities if not any(map(rival.flow.stage.scope.constants, term.values)))
    return replace(rival, failed=empty) if empty else None


def _distance(source: Endpoint, other: Endpoint) -> tuple[bool, ...]:
    return (
        other.key == source.key,
        other.kind in WORKLOAD_KINDS and not other.ready,
        other.switch != source.switch,
        other.namespace != source.namespace,
    )


def _starting_requests(leg: Leg, rival: Rival) -> list[TraceRequest]:
    """Return the request of a leg. Behind a load balancer it keeps its endpoint, or goes there directly."""
    plan = leg.plan
    packet = plan.packet
    request = replace(
        plan.request,
        protocol=packet.protocol,
        dst_port=packet.dst_port,
        port_name="",
        any_protocol=False,
        hostname="",
    )
    if packet.family == 6:
        request = replace(request, family=6)
    if request.ct or plan.proxied:
        request = replace(request, source=plan.source.key, destination=plan.destination.key, backend="")
    state = rival.step.state
    address = fields_of(state).get(f"ip{packet.family}.dst", packet.ip_dst)
    if address == packet.ip_dst:
        return [replace(request, backend="")]
    return [
        replace(request, backend=address),
        replace(request, destination=address, dst_port=state["tp_dst"], backend=""),
    ]


def _edited(request: TraceRequest, edit: Edit) -> TraceRequest:
    """Return a request with an edit, and without the settings that it makes meaningless."""
    stale = {"backend": ""} if edit.keys() & {"destination", "family"} else {}
    if "source" in edit:
        stale |= {"src_ip": "", "src_mac": ""}
    request = replace(request, **stale | edit)
    if request.protocol in PORT_PROTOCOLS:
        return replace(request, dst_port=request.dst_port or _ANY_PORT)
    return replace(request, dst_port=0, src_port=0, backend="")


class _Search:
    """Edits a request for the clauses that fail, simulates it, and repeats that with those that still fail."""

    def __init__(self, cluster: Cluster, rival: Rival, endpoints: Sequence[Endpoint]) -> None:
        self._cluster = cluster
        self._rival = self._nearest = rival
        self._endpoints = endpoints
        senders = (each for each in reversed(endpoints) if not each.why_untraceable)
        self._other_sources = [*{each.switch: each.key for each in senders}.values()][::-1][:MAX_SWITCHES]
        self._ends_before = False  # a packet that was edited to match does not reach the table

    def run(self, starts: Sequence[TraceRequest]) -> TraceRequest | None:
        waiting = [_edited(start, edit) for edit in self._edits(self._rival) for start in starts]
        tried = set[TraceRequest]()
        while (waiting := [each for each in waiting if each not in tried]) and len(tried) < MAX_ATTEMPTS:
            check_cancelled()
            tried.add(request := min(waiting, key=lambda each: bool(each.src_ip or each.src_mac)))
            arrival = read_or(None, self._arrival, request)
            if arrival and arrival.standing == "wins":
                return self._with_endpoint(request, arrival)
            if arrival:
                self._nearest = min(self._nearest, arrival, key=lambda each: len(each.failed))
                waiting += (_edited(request, edit) for edit in self._edits(arrival))
            elif request.source == starts[0].source:
                waiting += (_edited(request, {"source": key}) for key in self._other_sources)
        return None

    def obstacle(self, names: ObjectNames) -> str:
        """Return why the search has failed, as the end of a sentence."""
        nearest = self._nearest
        if nearest.step.flow and not nearest.failed:
            return tr(
                "another flow (priority {priority}) comes first for all packets that were tried",
                priority=nearest.step.flow.priority,
            )
        why = nearest.reasons(names)[0]
        if self._ends_before:
            return tr("it {needs}, and the tested packets do not reach this table", needs=why)
        return tr("it {needs}, and none of the tested packets matches", needs=why)

    def _with_endpoint(self, request: TraceRequest, arrival: Rival) -> TraceRequest:
        """Return a request with the endpoint that a load balancer has picked, since another may miss the flow."""
        plan = preview_plan(self._cluster, request)
        address = fields_of(arrival.step.state).get(f"ip{plan.packet.family}.dst", plan.packet.ip_dst)
        is_picked = plan.destination.kind == "service" and address != plan.packet.ip_dst
        return replace(request, backend=request.backend or address) if is_picked else request

    def _edits(self, rival: Rival) -> list[Edit]:
        """Return the edits for the failed clauses. A flow that matches needs a packet that avoids the winner."""
        view = rival.view
        finder = EditFinder(view.state, view.scope, self._endpoints)
        if rival.failed or rival.step.flow is None:
            return finder.edits(And(tuple(_on_packet(term, rival) for term in rival.failed)))
        return finder.edits(And(tuple(conditions(rival.step.flow))), negated=True)

    def _arrival(self, request: TraceRequest) -> Rival | None:
        """Return how the flow compares with the packet of a request; None if that does not reach the table."""
        wanted = self._rival.step
        simulation = simulate_plan(self._cluster, preview_plan(self._cluster, request))
        place = wanted.datapath.uuid, wanted.pipeline
        later = [
            step
            for step in simulation.steps
            if (step.datapath.uuid, step.pipeline) == place and step.table >= wanted.table
        ]
        steps = [step for step in later if step.table == wanted.table] or later[
            :1
        ]  # the trace may omit the table
        self._ends_before |= not steps
        arrivals = (compare_flow(self._rival.flow, step) for step in reversed(steps))
        return min(arrivals, key=lambda each: (each.standing != "wins", len(each.failed)), default=None)


def _on_packet(term: Expression, rival: Rival) -> Expression:
    """Replace a clause on a register with what leads to its value: the destination, or an earlier flow's match."""
    if not (isinstance(term, Compare) and register_bits(str(term.field))):
        return term
    step = rival.step
    with SIMULATOR_LOCK:
        tables = (
            rival.flow.stage.index.stage(step.datapath, step.pipeline, number) for number in range(step.table)
        )
        setters = [
            flow
            for table in tables
            for flow in table.flows
            if f"{term.field} = {term.value};" in flow.actions_text
        ]
        nearest = find_rivals(setters, replace(step, flow=None))
    causes: list[Expression] = [
        And(each.failed) for each in nearest[:MAX_SETTERS] if each.standing == "fails"
    ]
    if is_address(address := str(term.value)):
        causes.append(replace(term, field=FieldRef("ip6.dst" if ":" in address else "ip4.dst")))
    return Or(tuple(causes)) if causes else term
