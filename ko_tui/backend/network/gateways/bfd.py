"""Find BFD sessions that are down or unused, and those that are only recorded as up.

tests/findings/bfd-*.sh show the behaviour of OVN 23.03 and 26.09 that these checks rest on.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_interface
from typing import Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.nodes import TIMEOUT, chassis_table, node_fact
from ko_tui.backend.model.facts.port_bindings import PortBinding
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import ROW, ObjectKey, Problem, Subject
from ko_tui.backend.model.rows import read_rows
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.subnets.rows.keys import router_of
from ko_tui.backend.network.writers.topology_rows import ROUTER_PORT
from ko_tui.ovn.addresses import in_networks, parse_network
from ko_tui.ovn.output.dump_flows import parse_dump
from ko_tui.ovn.ovs_flow import match_fields
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import N_

BFD_SESSIONS = N_("BFD sessions")
SILENT_SECONDS = 30  # at least; a working session detects a failure much sooner
_COLUMNS = ("_uuid", "logical_port", "dst_ip", "status", "min_rx", "detect_mult")


class BfdSession(Subject, frozen=True):
    """The session from a router ``port`` to the next hop ``name``."""

    port: str
    router: str  # "" if it is unknown

    object_kinds = ("Vpc",)

    @property
    def object(self) -> ObjectKey:
        return ("Vpc", self.router) if self.router else (ROW, self.port)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return [cls(hop, "", port, read_or("", _router_of, model, port)) for hop, port in _sessions(model)]


class BfdProblem(Problem, frozen=True):
    port: str

    @property
    def label(self) -> str:
        return f"{self.subject.name} ({self.port})"


class BfdDown(BfdProblem, frozen=True):
    key = "bfd.down"
    title = N_("BFD session to {name} is down")
    many = N_("{count} BFD sessions are down")
    evidence = N_("{port} to {name}")
    impact = N_("OVN does not use the routes through these next hops.")
    advice = N_("Check whether {name} is up. For a pod: kubectl get pods -A -o wide | grep {name}")
    source: str


class BfdFromOtherNetwork(BfdDown, frozen=True):
    impact = N_(
        "OVN does not use the routes through these next hops. It sends BFD packets from {source}, the first network "
        "of {port} in lexical order, and {name} is in another one."
    )
    advice = N_(
        "Make the next hop accept BFD from that address, or give its network a router port of its own. Then "
        "create the session again ({interrupts_traffic})."
    )


class BfdUnused(BfdProblem, frozen=True):
    key = "bfd.unused"
    severity = Severity.INFO
    title = N_("No route uses the BFD session to {name}")
    many = N_("No route uses {count} BFD sessions")
    evidence = N_("{port} to {name}: admin_down")
    impact = N_("The next hop is not monitored.")
    advice = N_("Reference the session in a route's bfd column. To list the sessions: ko-tui nbctl list BFD")


class BfdStale(BfdProblem, frozen=True):
    key = "bfd.stale"
    title = N_("BFD session to {name} is recorded as up, but is down")
    many = N_("{count} BFD sessions are recorded as up, but are down")
    evidence = N_("{port} on {node} has received no BFD packet for {seconds} s")
    impact = N_(
        "OVN still sends traffic to this next hop. The status can stay up when ovn-controller restarts."
    )
    advice = N_(
        "Check the next hop. To stop using it until it responds: ko-tui --allow-write sbctl set BFD {row} status=down"
    )
    node: str
    seconds: int
    row: str

    @property
    def nodes(self) -> Sequence[str]:
        return (self.node,)


@fact(BFD_SESSIONS)
def _sessions(model: Model) -> Mapping[tuple[str, str], Row]:
    rows = read_rows(model, "sb", "BFD", _COLUMNS)
    return {(row["dst_ip"], row["logical_port"]): row for row in rows}


def _router_of(model: Model, port: str) -> str:
    return router_of(model, model.uuid_of(ROUTER_PORT, port))


@BfdSession.check
def check_session(model: Model, session: BfdSession) -> Iterator[Problem]:
    """Check that a session is in use and up."""
    row = _sessions(model).get((session.name, session.port), {})
    port = binding(model, session.port)
    match row.get("status"):
        case "admin_down":
            yield BfdUnused(session, session.port)
        case "down":
            source = _source_in_other_network(port, session.name)
            yield (BfdFromOtherNetwork if source else BfdDown)(session, session.port, source)
        case "up" if port:
            yield from _check_packets(model, session, port, row)


def _check_packets(model: Model, session: BfdSession, port: PortBinding, row: Row) -> Iterator[Problem]:
    """Check that the port gets BFD packets. It has one counter, so one working next hop hides a dead one."""
    uuid = (binding(model, f"cr-{port.name}") or port).chassis
    node = next((name for name, chassis in chassis_table(model).by_node.items() if chassis.uuid == uuid), "")
    flows = _incoming_flows(model, node, "udp6" if ":" in session.name else "udp")
    own = {str(ip_interface(network).ip) for network in _networks(port, session.name)}
    # An IPv6 next hop can also send to the link-local address.
    idle = min(
        (seconds for seconds, address in flows if address in own or address.startswith("fe80:")),
        default=0,
    )
    detection_seconds = int(row["min_rx"]) * int(row["detect_mult"]) / 1000
    if idle > max(SILENT_SECONDS, 2 * detection_seconds):
        yield BfdStale(session, port.name, node, idle, row["_uuid"])


@node_fact
def _incoming_flows(cluster: Cluster, node: str, protocol: str) -> Sequence[tuple[int, str]]:
    """Return the idle seconds and the address of each flow that hands BFD packets to ovn-controller."""
    argv = ("ovs-ofctl", "dump-flows", "br-int", f"{protocol},tp_dst=3784")
    run = cluster.run(cluster.ovs(node), argv, timeout=TIMEOUT)
    return [
        (flow.idle, address)
        for flow in parse_dump(require_success(run).stdout)
        if flow.idle is not None and flow.actions.startswith("controller(")
        for field, address in match_fields(flow.match).items()
        if field in ("nw_dst", "ipv6_dst")
    ]


def _networks(port: PortBinding, hop: str) -> list[str]:
    """Return the networks of a router port in the family of a next hop, in the order of the database."""
    return [
        network for network in port.addresses if (":" in network) == (":" in hop) and parse_network(network)
    ]


def _source_in_other_network(port: PortBinding | None, hop: str) -> str:
    """Return the port's first network, from which ovn-controller sends, if the next hop is in a later one."""
    networks = _networks(port, hop) if port else []
    containing = [network for network in networks if in_networks(hop, network)]
    return networks[0] if containing and networks[0] not in containing else ""
