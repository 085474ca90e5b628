"""What the traces of all pods depend on, and which pods a change of it affects."""

from collections.abc import Iterable, Iterator, Sequence, Set

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.commands.status.tracing import target_services
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.nodes.pinger import PingerProblem
from ko_tui.backend.network.ports.subject import Port
from ko_tui.backend.network.services.backends import Backend
from ko_tui.backend.network.services.endpoints import known_backends
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.change_scope import DECIDING_TABLES, change_scope

# The northbound columns with addresses that routers put into the packets of other pods, or send them to.
_ROUTER_ADDRESSES = {
    "Logical_Router_Static_Route": ("nexthop",),
    "Logical_Router_Policy": ("nexthop", "nexthops"),
    "NAT": ("external_ip", "logical_ip", "external_mac"),
}


class TraceInputs(Struct, frozen=True):
    """One state of a cluster. ``problems`` are those of its checks."""

    southbound: Database
    endpoints: Sequence[Endpoint]
    problems: Sequence[Problem]
    backends: Sequence[Backend]  # see :func:`served_backends`

    def has_tables_of(self, other: Database) -> bool:
        """Return whether no table of another southbound database differs that is worth new traces."""
        return all(self.southbound.tables.get(name) is other.tables.get(name) for name in DECIDING_TABLES)


def served_backends(cluster: Cluster, endpoints: Sequence[Endpoint]) -> list[Backend]:
    """Return the backends of DNS and the API. If a proxy serves those, their changes are not in the database."""
    return [backend for service in target_services(endpoints) for backend in known_backends(cluster, service)]


def changed_endpoints(old: Sequence[Endpoint], new: Sequence[Endpoint]) -> set[Endpoint]:
    """Return the endpoints whose network differs, in both forms. Their containers may restart or become ready."""
    if old is new:
        return set()
    before = set(old)
    after = set(new)
    return set(map(_without_containers, before - after)) ^ set(map(_without_containers, after - before))


def _without_containers(endpoint: Endpoint) -> Endpoint:
    attached = tuple(map(_without_containers, endpoint.attached))
    return replace(endpoint, restarts=0, ready=endpoint.kind == "node" and endpoint.ready, attached=attached)


def _without_age(problem: Problem) -> Problem:
    return replace(problem, age=0) if isinstance(problem, PingerProblem) else problem


def affected_pods(cluster: Cluster, old: TraceInputs, new: TraceInputs) -> set[str] | None:
    """Return the keys of the NICs whose traces may differ, also deleted ones; None for all. Raises ClusterError."""
    if old.backends != new.backends:
        return None
    ends = changed_endpoints(old.endpoints, new.endpoints)
    problems = set(map(_without_age, old.problems)).symmetric_difference(map(_without_age, new.problems))
    subjects = [problem.subject for problem in problems if problem.packet_effect]
    if not ends and not subjects and old.has_tables_of(new.southbound):
        return set()
    ports = [subject.port for subject in subjects if isinstance(subject, Port)]
    if len(ports) < len(subjects) or _common_ends(old) != _common_ends(new):
        return None
    shared = _shared_names(cluster, new)
    names = change_scope(old.southbound, new.southbound, shared)
    if names is None:
        return None
    names.update(ports, *(_names_of(end) for end in ends if not end.host_network))
    return _pods_with(names, (*new.endpoints, *ends)) if shared.isdisjoint(names) else None


def _pods_with(names: Set[str], endpoints: Iterable[Endpoint]) -> set[str]:
    """Return the keys of all NICs of the pods that have one of these ports or addresses."""
    nics = list(filter(has_own_port, endpoints))
    pods = {nic.pod_key for nic in nics if not names.isdisjoint((nic.lsp, nic.mac, *nic.ips))}
    return {nic.key for nic in nics if nic.pod_key in pods}


def _common_ends(inputs: TraceInputs) -> set[Endpoint]:
    """Return the nodes, and the Services to which pods are traced."""
    return {*target_services(inputs.endpoints), *(end for end in inputs.endpoints if end.kind == "node")}


def _names_of(endpoint: Endpoint) -> Iterable[str]:
    return filter(None, (endpoint.lsp, endpoint.mac, *endpoint.ips))


def _shared_names(cluster: Cluster, inputs: TraceInputs) -> set[str]:
    """Return the ports and addresses that the traced packets of a pod can have besides its own."""
    names = set(_router_addresses(cluster.database("nb")))
    names.update(backend.address for backend in inputs.backends)
    names.update(*map(_names_of, _common_ends(inputs)))
    for gateways in {end.gateway for end in inputs.endpoints}:
        names.update(split_addresses(gateways))
    names |= set(_backends(inputs.southbound, names))
    for table in ("MAC_Binding", "Static_MAC_Binding"):
        names.update(
            row["mac"] for row in inputs.southbound.table(table).rows(("ip", "mac")) if row["ip"] in names
        )
    for port in port_bindings(cluster, contents=inputs.southbound).ports.values():
        if port.type or port.any_address or port.mac in names or not names.isdisjoint(port.addresses):
            names.update(
                filter(None, (port.name, port.mac, port.parent)), *map(split_addresses, port.addresses)
            )
    return names


def _router_addresses(northbound: Database) -> Iterator[str]:
    for table, columns in _ROUTER_ADDRESSES.items():
        rows = northbound.table(table).rows(columns)
        for text in {text for row in rows for column in columns for text in many(row[column])}:
            yield from split_addresses(text)


def _backends(southbound: Database, vips: Set[str]) -> Iterator[str]:
    """Yield the addresses to which OVN balances some addresses. They may differ from a Service's endpoints."""
    for row in southbound.table("Load_Balancer").rows(("vips",)):
        for vip, backends in row["vips"].items():
            if split_port(vip)[0] in vips:
                yield from (split_port(backend)[0] for backend in backends.split(",") if backend)
