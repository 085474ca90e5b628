"""Compare members of sets of connections with the simulator and with ovn-trace, on random clusters."""

from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import count as count_from
from itertools import product
from random import Random

from ko_tui.ovn.language.lexer import ip4, ip6, mac
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.endings import Fate
from ko_tui.ovn.sets.evaluation import Extent
from ko_tui.ovn.sets.space import Variable
from ko_tui.ovn.simulate.conntrack import connection_key
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.packet_state import Eth, Proto, State
from ko_tui.ovn.simulate.random_choices import closest_simulation
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from tests.lab.differential.cluster import Maker
from tests.lab.differential.dataplane import Control
from tests.lab.differential.layout import SCENES, lay_out, scene
from tests.lab.differential.ovn import ScratchOvn
from tests.lab.differential.random_pods import RandomPods
from tests.lab.differential.runs import comparable
from tests.lab.differential.ties import ties_as_in
from tests.support.set_check import Seen, SetCheck, Simulated, Tally, seen_in
from tests.support.set_members import Members, hosts_with_outside, to_others

MEMBERS = {4: 150, 6: 60}  # of one cluster, by IP family
_NEW = SimulationOptions(ct=("new",) * 40)
_TRANSPORTS = {Proto.TCP: "tcp", Proto.UDP: "udp", Proto.SCTP: "sctp"}
_NOT_MODELLED = {
    "is_chassis_resident": "nodes",
    "ct_mark": "connections",
    "ct.": "connections",
    "flags.": "flags",
    "ip.dscp": "dscp",
}
"""What ovn-trace lacks, by the text of a match that needs it."""


class UntraceableError(Exception):
    """Some releases of ovn-trace do not print the whole trace of this packet."""


def run(count: int, seed: int, tell: Callable[[str], None] = lambda _: None) -> dict[str, Tally]:
    """Compare ``count`` requests with ovn-trace, and their connections with the simulator."""
    simulated, traced = Tally(), Tally()
    for number in count_from(seed * 100_000):
        if traced.compared >= count:
            break
        with ScratchOvn() as ovn:
            build(ovn, number, random := Random(number))
            # The daemon uses up one list of conntrack states for all its traces.
            socket = ovn.start_trace_daemon(["--ct=new"] * len(_NEW.ct) * sum(MEMBERS.values()))
            with closing((daemon := Control(socket)).socket):
                for check, member in _members(Simulator(loads(ovn.southbound(), "sb")), random, count):
                    if check.against_simulator(member, simulated):
                        _against_ovn_trace(check, member, Traced(daemon, check.simulator), traced)
        tell(f"cluster {number}: {traced.compared} traced, {len(simulated.wrong) + len(traced.wrong)} wrong")
    return {"simulator": simulated, "ovn-trace": traced}


def build(ovn: ScratchOvn, number: int, random: Random) -> None:
    """Make a cluster: of random rows, of a scene, or as Kube-OVN does. Some have their ports on two nodes."""
    if number % 5 == 4:
        RandomPods(number, 20).build(ovn)
        return
    if number % 5 == 2:
        lay_out(ovn, scene(SCENES[number // 5 % len(SCENES)]), random)
    else:
        Maker(ovn, random).make()
    nodes = random.choice([["ch1"], ["ch1", "ch2"]])
    words = []
    for name, port in sorted(Simulator(loads(ovn.southbound(), "sb")).southbound.ports.items()):
        if port.type in ("", "chassisredirect", "l3gateway") and not port.chassis:
            words += ("--", "lsp-bind", name, "ch1" if port.type else random.choice(nodes))
    ovn.sbctl(*words)
    ovn.settle()


def _members(simulator: Simulator, random: Random, most: int) -> Iterator[tuple[SetCheck, Connection]]:
    for family, count in MEMBERS.items():
        sets = ConnectionSets(simulator, hosts_with_outside(simulator.southbound, family))
        if to_others(sets):
            check, members = SetCheck(simulator, sets), Members(sets, random)
            yield from ((check, members.choose()) for _ in range(min(count, most)))


def with_any_choice(sets: ConnectionSets, member: Connection) -> Iterator[Connection]:
    """Yield a connection with each backend and next hop, for tools that choose them at random."""
    yield member
    for hop, backend in product(range(4), range(4)):
        values = {**member.values, Variable.BACKEND: backend, Variable.NEXT_HOP: hop}
        yield sets.example(sets.space.point(values))


class Traced:
    """Runs ovn-trace. It prints no headers, so those come from the simulation with the same text: its ``twin``."""

    def __init__(self, daemon: Control, simulator: Simulator) -> None:
        self._daemon = daemon
        self._simulator = simulator
        self.twin: Simulation | None = None

    def __call__(self, port: str, packet: State) -> Seen:
        datapath = self._simulator.southbound.ports[port].datapath.uuid
        microflow = _microflow(port, packet)
        twin = self._simulator.run(datapath, microflow, _NEW)
        if not comparable(twin) or "default (use --ct" in twin.text:
            raise UntraceableError
        text = self._daemon.call("trace", "--detailed", datapath, microflow)
        if text != twin.text:
            with ties_as_in(text, self._simulator):
                twin = closest_simulation(self._simulator, datapath, microflow, _NEW, text)
        self.twin = twin
        return seen_in(parse(text), twin) if text == twin.text else Seen(Fate.UNKNOWN, flows=frozenset())


def _microflow(port: str, packet: State) -> str:
    family, address = (4, ip4) if packet["eth.type"] == Eth.IP else (6, ip6)
    key = connection_key(packet)
    terms = {
        "inport": f'"{port}"',
        "eth.src": mac(packet["eth.src"]),
        "eth.dst": mac(packet["eth.dst"]),
        f"ip{family}.src": address(key.source),
        f"ip{family}.dst": address(key.destination),
        "ip.ttl": packet["nw_ttl"],
    }
    if transport := _TRANSPORTS.get(key.protocol):
        terms |= {f"{transport}.src": key.source_port, f"{transport}.dst": key.destination_port}
    else:
        terms[f"icmp{family}.type"] = key.source_port
    if transport == "tcp":
        terms["tcp.flags"] = packet["tcp_flags"]
    return " && ".join(f"{name} == {value}" for name, value in terms.items())


def _against_ovn_trace(check: SetCheck, member: Connection, traced: Traced, tally: Tally) -> None:
    try:
        seen = check.exchange(member, traced, Extent.REQUESTS)
    except UntraceableError:
        tally.unknown["untraceable"] += 1
        return
    if traced.twin is None:  # the client has no next hop
        return
    for choice in with_any_choice(check.sets, member):
        if not check.judge(choice, *seen, Extent.REQUESTS):
            tally.agreed[check.kind(choice, Extent.REQUESTS)] += 1
            return
    if seen[0].flows != frozenset() and (fault := _known_fault(check, member, traced.twin)):
        tally.excused[fault] += 1
    else:
        tally.wrong.append(check.judge(member, *seen, Extent.REQUESTS))


def _known_fault(check: SetCheck, member: Connection, twin: Simulation) -> str:
    """Return why ovn-trace differs from the simulated network with the same choices; "" if that is not known."""
    last = twin.steps[-1]
    port = last.datapath.ports.get(last.state["inport" if last.pipeline == "ingress" else "outport"])
    if last.visited.name.endswith("apply_port_sec") and port and port.type and not twin.tree().outputs:
        return "port_security"  # the nodes check only pods and VMs
    candidates = []
    for choice in with_any_choice(check.sets, member):
        check.exchange(choice, simulated := Simulated(check.simulator, choice), Extent.REQUESTS)
        network = simulated.simulations[0]
        pairs = [(own.flow, other.flow) for own, other in zip(network.steps, twin.steps, strict=False)]
        fork = next((at for at, (own, other) in enumerate(pairs) if own is not other), len(pairs))
        matches = " ".join(flow.match for pair in pairs[fork : fork + 1] for flow in pair if flow)
        faults = [key for key in network.corrections if key not in ("backend", "reset")]
        faults += (fault for text, fault in _NOT_MODELLED.items() if text in matches)
        is_same_backend = _destinations(twin) <= _destinations(network)
        candidates.append((is_same_backend, fork, next(iter(faults), "")))
    return max(candidates)[-1]


def _destinations(simulation: Simulation) -> set[int]:
    return {connection_key(step.state).destination for step in simulation.steps}
