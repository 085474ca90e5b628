"""Send members of sets of connections, and their replies, through Open vSwitch on random clusters."""

from collections.abc import Callable
from itertools import count as count_from
from random import Random

from ko_tui.backend.paths.diagnosis.bindings import stop_at_unbound_ports
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.packet import MAX_PORT, Protocol
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.evaluation import Extent
from ko_tui.ovn.sets.fields import OUTPORT
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.simulate.packet_state import Eth, State
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.ovn.simulate.southbound import parse_mac
from tests.lab.differential.cluster import Maker
from tests.lab.differential.dataplane import DataPlane
from tests.lab.differential.frames import Frame
from tests.lab.differential.real import bindings_of, fate
from tests.lab.differential.sets import with_any_choice
from tests.support.set_check import Seen, SetCheck, Simulated, Tally
from tests.support.set_members import Members, hosts_with_outside, to_others

MEMBERS = {4: 35, 6: 15}  # of one cluster, by IP family
ATTEMPTS = 3  # with session affinity, the first packet only selects the backend
_TAGS = count_from(1)


def run(count: int, seed: int, tell: Callable[[str], None] = lambda _: None) -> dict[str, Tally]:
    """Compare at least ``count`` connections."""
    tally = Tally()
    for number in count_from(seed * 100_000):
        if tally.compared >= count:
            break
        with DataPlane() as ovn:
            Maker(ovn, random := Random(number), for_nodes=True).make()
            ovn.plug(loads(ovn.southbound(), "sb").table("Port_Binding").rows())
            for family, most in MEMBERS.items():
                _compare_family(ovn, family, min(most, count), random, tally)
        tell(f"cluster {number}: {tally.compared} connections, {len(tally.wrong)} wrong")
    return {"Open vSwitch": tally}


def _compare_family(ovn: DataPlane, family: int, count: int, random: Random, tally: Tally) -> None:
    simulator = Simulator(loads(ovn.southbound(), "sb"))
    sets = ConnectionSets(simulator, hosts_with_outside(simulator.southbound, family))
    if not (sendable := _sendable(ovn, sets)):
        return
    check, members = SetCheck(simulator, sets), Members(sets, random, sendable)
    for _ in range(count):
        member, gave_up = members.choose(), ovn.gave_up()
        ovn.forget_clients()
        for _ in range(ATTEMPTS):
            if not (difference := _compare(ovn, check, member, tally)):
                break
            ovn.sync()  # the node may have learned a MAC address
            simulator = Simulator(loads(ovn.southbound(), "sb"))
            check = SetCheck(simulator, check.sets.updated(simulator))
        if difference and ovn.gave_up() > gave_up:
            tally.excused["too many recirculations"] += 1
        elif difference and (reason := _broken_binding(check, member)):
            tally.excused[reason] += 1
        elif difference:
            tally.wrong.append(difference)


def _broken_binding(check: SetCheck, member: Connection) -> str:
    """Return why the node cannot use a port on the path, or "". The diagnosis finds that: it is in no flow."""
    check.exchange(member, simulated := Simulated(check.simulator, member), Extent.REPLIES)
    for simulation in simulated.simulations:
        first, trace = simulation.steps[0], simulation.trace()
        stop_at_unbound_ports(
            trace, first.datapath.ports[first.state["inport"]].name, bindings_of(check.simulator)
        )
        if reasons := {outcome.reason for outcome in trace.outcomes} & {Reason.UNBOUND, Reason.UNCONNECTED}:
            return reasons.pop()
        if any(map(bindings_of(check.simulator).localnet_of_external, trace.outputs)):
            return "external port"  # it leaves by the localnet port
    return ""


def _sendable(ovn: DataPlane, sets: ConnectionSets) -> PacketSet:
    """Return the connections between ports with an interface, without SCTP and DHCP, which have no frames here."""
    senders = sets.from_senders(n for n, sender in enumerate(sets.hosts.senders) if sender.port in ovn.wires)
    protocols = sets.space.union(map(sets.on, (Protocol.TCP, Protocol.UDP, Protocol.ICMP)))
    clients = sets.space.between(Variable.SOURCE_PORT, 1024, MAX_PORT)
    containers = list(map(sets.network.port_number, ovn.parents))
    to_containers = sets.space.union(
        arrival.fields.having(OUTPORT, arrival.packets, *containers) & arrival.alive
        for arrival in sets.evaluate(sets.valid).arrivals
    )
    return (to_others(sets) & senders & protocols & clients) - sets.stacks.unresolved - to_containers


def _compare(ovn: DataPlane, check: SetCheck, member: Connection, tally: Tally) -> str:
    """Count a connection, unless it differs from its set for every backend and next hop. Then return how."""
    ovn.forget()
    request, last = check.exchange(
        member._replace(backend=""), lambda *sent: _send(ovn, *sent), Extent.REPLIES
    )
    for choice in with_any_choice(check.sets, member):
        ending = check.ending(choice)
        if ending.fate is Fate.UNKNOWN:
            tally.unknown[ending.unsupported] += 1
            return ""
        # From outside, a missing next hop or a port without an interface looks like a drop.
        is_silent = ending.fate is Fate.UNRESOLVED or (ending.port and ending.port not in ovn.wires)
        seen = (
            last._replace(fate=ending.fate, port=ending.port)
            if is_silent and last.fate is Fate.DROPPED
            else last
        )
        if not request.port and not check.sets.evaluate().arrivals[-1].packets & check.sets.space.point(
            choice.values
        ):
            seen = seen._replace(is_reply=ending.is_reply)  # so does the lost reply of a router
        if not check.judge(choice, request, seen, Extent.REPLIES):
            tally.agreed[check.kind(choice)] += 1
            return ""
    return check.judge(member, request, last, Extent.REPLIES)


def _send(ovn: DataPlane, port: str, packet: State) -> Seen:
    frames = ovn.send(port, packet, tag := next(_TAGS))
    real = fate(packet, tag, frames, port)
    if real.kind not in ("delivered", "replied"):
        return Seen(Fate.DROPPED)
    (outport, frame), *copies = [(name, each) for name in frames for each in frames[name] if each.tag == tag]
    if copies:
        return Seen(Fate.UNKNOWN)
    return Seen(Fate.FORWARDED, real.kind == "replied", outport, packet | _headers(frame))


def _headers(frame: Frame) -> State:
    prefix = "nw_" if frame.kind == Eth.IP else "ipv6_"
    return {
        "eth.src": parse_mac(frame.source),
        "eth.dst": parse_mac(frame.destination),
        f"{prefix}src": frame.ip_source,
        f"{prefix}dst": frame.ip_destination,
        "nw_ttl": frame.ttl,
        "tp_src": frame.from_port,
        "tp_dst": frame.to_port,
    }
