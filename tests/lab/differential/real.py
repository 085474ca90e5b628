"""Packets sent for real, and what became of them compared with ko-tui's verdict."""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from itertools import islice, repeat
from random import Random
from typing import Any

from ko_tui.backend.model.facts.port_bindings import PortBindings, _binding
from ko_tui.backend.paths.diagnosis.bindings import stop_at_unbound_ports
from ko_tui.backend.paths.trace.local import equal_priorities
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.language.actions import ActionCall
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.packet_state import Eth, Proto, State, apply_late_source
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.ovn.verdict import Verdict
from tests.lab.differential.cluster import Maker
from tests.lab.differential.dataplane import DataPlane
from tests.lab.differential.frames import Frame, decode, encode
from tests.lab.differential.packets import Chooser, Request
from tests.support.lab.places import LabFailed, until

PACKETS_PER_CLUSTER = 20
CHOICES = 40
"""Random choices that are tried for one packet: a load balancer with three backends has three."""
ATTEMPTS = 6
LEARNING = 0.3  # seconds that ovn-controller takes at most to write what it learned
ERRORS = {Proto.ICMP: (3, 5, 11), Proto.ICMPV6: (1, 2, 3)}
RST = 4


@dataclass(frozen=True)
class Fate:
    """What became of a packet: ``kind``, and where it went as what."""

    kind: str  # delivered, replied, rejected, resolve, dropped, unknown
    deliveries: frozenset[tuple[str, Frame]] = frozenset()

    def __str__(self) -> str:
        return "\n    ".join([self.kind, *sorted(f"{port}: {frame}" for port, frame in self.deliveries)])


@dataclass
class Wrong:
    """A packet for which ko-tui's verdict is not what happened."""

    seed: int
    request: Request
    real: Fate
    told: Fate
    headline: str
    others: tuple[Fate, ...] = ()  # with other random choices

    def __str__(self) -> str:
        told = "\n  or:   ".join(map(str, (self.told, *self.others)))
        return (
            f"cluster seed {self.seed}: {self.request.microflow}\n  real: {self.real}\n  told: {told}\n"
            f"  {self.headline}"
        )


@dataclass
class Judgement:
    """What a run saw; ``kinds`` counts what really happened."""

    clusters: int = 0
    packets: int = 0
    beyond: int = (
        0  # packets that recirculate more often than the userspace datapath allows: nobody can judge them
    )
    kinds: Counter[str] = field(default_factory=Counter)
    wrong: list[Wrong] = field(default_factory=list)


def judge(
    count: int,
    seed: int,
    *,
    per_cluster: int = PACKETS_PER_CLUSTER,
    seconds: float = float("inf"),
    tell: Callable[[str], None] | None = None,
) -> Judgement:
    """Send ``count`` packets on random clusters, or as many as ``seconds`` allow, and compare ko-tui's verdicts."""
    made, deadline = Judgement(), time.monotonic() + seconds
    while made.packets < count and time.monotonic() < deadline:
        cluster_seed = seed * 100_003 + made.clusters
        made.clusters += 1
        judge_cluster(cluster_seed, min(per_cluster, count - made.packets), made)
        if tell:
            tell(f"{made.clusters} clusters, {made.packets} packets, {len(made.wrong)} wrong")
    return made


def judge_cluster(seed: int, count: int, made: Judgement) -> None:
    """Send packets on the cluster of one seed."""
    random = Random(seed)
    with DataPlane() as ovn:
        cluster = Maker(ovn, random, for_nodes=True).make()
        ovn.plug(loads(ovn.southbound(), "southbound").table("Port_Binding").rows())
        simulator = Simulator(loads(ovn.southbound(), "southbound"))
        chooser, learned, tag = Chooser(cluster, random), ovn.learned(), 0
        for _ in range(count):
            request, gave_up = _packet(chooser, simulator, ovn), ovn.gave_up()
            ovn.forget_clients()
            for _attempt in range(ATTEMPTS):
                tag += 1
                real, wrong = send(ovn, simulator, request, tag, seed)
                # The first packet may be lost and only teach: a router its next hop, a service its client's endpoint.
                waits = wrong is not None and wrong.told.kind == "resolve"
                if not _learns(ovn, learned, LEARNING if waits else 0) and wrong is None:
                    break
                ovn.sync()
                simulator, learned = Simulator(loads(ovn.southbound(), "southbound")), ovn.learned()
                if wrong is None:
                    break
            if wrong and ovn.gave_up() > gave_up:
                made.beyond += 1
                continue
            made.packets += 1
            made.kinds[real.kind] += 1
            made.wrong += [wrong] if wrong else []


def send(
    ovn: DataPlane, simulator: Simulator, request: Request, tag: int, seed: int = 0
) -> tuple[Fate, Wrong | None]:
    """Send a packet; return what became of it, and ko-tui's verdict if that is another."""
    state, port = simulator.run(None, request.microflow, SimulationOptions()).steps[0].state, _inport(request)
    ovn.forget()
    real = fate(state, tag, ovn.send(port, state, tag), port)
    return real, _compare(simulator, request, real, seed)


def _learns(ovn: DataPlane, known: Any, seconds: float) -> bool:
    """Return whether ovn-controller writes what it learned from a packet, within so many seconds."""
    try:
        until(lambda: ovn.learned() != known, "a learned row", seconds, 0.005)
    except LabFailed:
        return False
    return True


def _inport(request: Request) -> str:
    return request.microflow.split('"')[1]


def _packet(chooser: Chooser, simulator: Simulator, ovn: DataPlane) -> Request:
    """Choose a packet that can be sent from a port of the switch."""
    while True:
        likely = chooser.random.random() < 0.8
        request = (
            chooser.likely()
            if likely
            else replace(chooser.request(), datapath=None, lb_dst="", select_id=0, ct=())
        )
        if _inport(request) not in ovn.wires:
            continue
        steps = simulator.run(None, request.microflow, SimulationOptions()).steps
        # No DHCP, which has a form of its own, no lone fragment, and nothing that has expired before it is sent.
        sent = steps[0].state if steps else {"nw_proto": Proto.SCTP}
        is_ip = sent.get("eth.type") != Eth.ARP
        if steps and sent["eth.src"] == sent["eth.dst"]:
            continue
        if sent["nw_proto"] != Proto.SCTP and not (
            is_ip and (sent["tp_dst"] in (67, 68, 547) or not sent["nw_ttl"] or sent["nw_frag"])
        ):
            return request


def fate(sent: State, tag: int, seen: dict[str, list[Frame]], inport: str) -> Fate:
    """Return what became of a packet, from the frames that left because of it."""
    own, answers, asked = set[tuple[str, Frame]](), set[tuple[str, Frame]](), False
    sender = decode(encode(sent, tag)).source
    asks = sent["eth.type"] == Eth.ARP or (
        sent["nw_proto"] == Proto.ICMPV6 and sent["tp_src"] in (133, 135, 136)
    )
    echo = sent["nw_proto"] in ERRORS and sent["tp_src"] in (8, 128)
    for port, frames in seen.items():
        for frame in frames:
            error = frame.protocol in ERRORS and frame.from_port in ERRORS[frame.protocol]
            echoed = echo and frame.tag == tag and frame.protocol in ERRORS and frame.from_port in (0, 129)
            about = frame.kind == Eth.ARP or (
                frame.protocol == Proto.ICMPV6 and frame.from_port in range(133, 137)
            )
            reset = (
                frame.kind != Eth.ARP and frame.protocol == Proto.TCP and frame.flags & RST and not frame.tag
            )
            if (
                echoed
                or reset
                or (error and (sent["tp_src"], sent["tp_dst"]) != (frame.from_port, frame.to_port))
            ):
                answers.add((port, frame))
            elif frame.tag == tag or (about and asks and frame.source == sender):
                # Conntrack takes a port nearby when two connections would have the same ends.
                near = 0 < frame.from_port - sent["tp_src"] < 5 and frame.protocol in (Proto.TCP, Proto.UDP)
                own.add((port, replace(frame, tag=0, from_port=sent["tp_src"] if near else frame.from_port)))
            elif about and asks and port == inport and frame.destination == sender:
                answers.add((port, frame))
            elif about:  # a router announces its own address too, now and then
                asked = asked or (frame.ip_source != frame.ip_destination and frame.from_port in (0, 135))
    if own and not (asks and answers):  # a question that is answered may reach others too
        return Fate("delivered", frozenset(own))
    if answers:
        refused = any(
            (f.protocol == Proto.TCP and f.flags & RST) or f.from_port in ERRORS.get(f.protocol, ())
            for _, f in answers
        )
        return Fate("rejected" if refused else "replied")
    return Fate("resolve" if asked else "dropped")


def simulations(simulator: Simulator, request: Request) -> Iterator[Simulation]:
    """Yield a simulation for each way in which random choices may fall."""
    waiting: list[tuple[int, ...]] = [()]
    while waiting:
        picks = waiting.pop(0)
        options = SimulationOptions(picks=picks, tracker=Tracker())
        simulation = simulator.run(None, request.microflow, options)
        yield simulation
        for at in range(len(picks), len(simulation.alternatives)):
            first = (*picks, *(0,) * (at - len(picks)))
            waiting += [(*first, n) for n in range(1, simulation.alternatives[at])]


def _renewed(state: State) -> State:
    state = dict(state)
    apply_late_source(state)
    return state


def told(simulation: Simulation, inport: str, bindings: PortBindings) -> tuple[Fate, str]:
    """Return ko-tui's verdict as a fate, and its headline."""
    trace = simulation.trace()
    stop_at_unbound_ports(trace, inport, bindings)
    explained = explain_trace(trace)
    leaving = [
        (
            bindings.localnet_of_external(port.name) or port.name,
            replace(decode(encode(_renewed(step.state), 0)), tag=0),
        )
        for step in simulation.steps
        if step.pipeline == "egress" and step.flow and ActionCall("output") in step.flow.actions
        if (port := step.datapath.ports.get(step.state["outport"] & 0xFFFF)) and port.peer is None
    ]
    outputs = {*trace.outputs, *map(bindings.localnet_of_external, trace.outputs)}
    deliveries = frozenset((name, frame) for name, frame in leaving if name in outputs)
    reasons = {outcome.reason for outcome in explained.outcomes}
    kind = {Verdict.DELIVERED: "delivered", Verdict.REPLIED: "replied", Verdict.CONTROLLER: "controller",
            Verdict.DROPPED: "dropped"}.get(explained.verdict, "unknown")  # fmt: skip
    if kind == "controller" and "resolve" in reasons:
        heard = any(not bindings.is_unbound(name) for name, _ in leaving)
        kind = "resolve" if heard else "dropped"  # the router's question may reach nobody
    refused = {"reject", "ttl", "too_big", "only_ping", "no_backend"}
    if any(end.verdict is Verdict.REPLIED and end.reason in refused for end in explained.outcomes):
        kind = "rejected" if kind in ("dropped", "replied") else kind
    return Fate(kind, deliveries if kind == "delivered" else frozenset()), explained.headline


def bindings_of(simulator: Simulator) -> PortBindings:
    """Return which ports have a node."""
    rows = map(_binding, simulator.southbound.database.table("Port_Binding").rows(), repeat({}))
    return PortBindings({port.name: port for port in rows})


def _compare(simulator: Simulator, request: Request, real: Fate, seed: int) -> Wrong | None:
    """Return the verdict if no random choice makes it what really happened."""
    verdicts: dict[Fate, str] = {}
    bindings = bindings_of(simulator)
    for simulation in islice(simulations(simulator, request), CHOICES):
        verdict, headline = told(simulation, _inport(request), bindings)
        # With flows of equal priority the switch may take either, and the trace says so.
        if verdict == real or (verdict.kind == real.kind and any(equal_priorities(simulator, simulation))):
            return None
        verdicts.setdefault(verdict, headline)
    first, *others = verdicts
    return Wrong(seed, request, real, first, verdicts[first], tuple(others))
