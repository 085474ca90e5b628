"""The ends that exist: running pods, nodes, and addresses outside the cluster."""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import islice

from ko_tui.backend.access.cluster.endpoints import Endpoint, node_endpoint
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.controller import service_ranges
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.harm.connections import address_end
from ko_tui.backend.network.policies.workloads import pod_nics
from ko_tui.backend.network.policies.written_rows.targets import pods_with_address
from ko_tui.ovn.addresses import EXAMPLE_ADDRESS, in_networks, packed, parse_network

PER_SWITCH = 2  # ends that stand for a switch
MAX_SWITCHES = 8  # that stand for a VPC


class Ends:
    """The ends of one model. Those that only take part in a test must be ``is_working``. Raises KoError."""

    def __init__(self, model: Model, is_working: Callable[[Endpoint], bool]) -> None:
        self._model = model
        self._is_working = is_working
        self._addresses: dict[tuple[str, int], list[tuple[bytes, Endpoint]]] = {}

    def of_pods(self, keys: Iterable[str]) -> Iterator[Endpoint]:
        """Yield the NICs of those pods that are running."""
        return (nic for key in keys for nic in pod_nics(self._model, key) if nic.phase == "Running")

    def node(self, name: str) -> list[Endpoint]:
        """Return the join port of a node, if it has one."""
        node = self._model.object(Node, name)
        return [end for end in ([node_endpoint(node.raw)] if node else ()) if end.mac]

    def vpc_of(self, end: Endpoint) -> str:
        """Return the Vpc of an end's Subnet. The annotation of a pod is not updated when that changes."""
        subnet = self._model.object(Subnet, end.switch)
        return (subnet.spec.vpc or self._model.flags.cluster_router) if subnet else end.vpc

    @cached_property
    def _by_switch(self) -> dict[str, list[Endpoint]]:
        nodes = (end for node in self._model.objects(Node) for end in self.node(node.name))
        ends = defaultdict(list)
        for end in (*self.of_pods(sorted(pod.key for pod in self._model.objects(Pod))), *nodes):
            ends[end.switch].append(end)
        return dict(sorted(ends.items()))

    def on_switch(self, name: str) -> Sequence[Endpoint]:
        """Return all ends of a switch, also those that do not work."""
        return self._by_switch.get(name, ())

    def everywhere(self) -> Iterator[Endpoint]:
        return (end for ends in self._by_switch.values() for end in ends)

    def on_node(self, name: str) -> Iterator[Endpoint]:
        """Yield the working NICs of the pods on a node."""
        return self.working(end for end in self.everywhere() if end.node == name and end.kind != "node")

    def working(self, ends: Iterable[Endpoint]) -> Iterator[Endpoint]:
        return filter(self._is_working, ends)

    def _switches(self, vpc: str) -> Iterator[Sequence[Endpoint]]:
        return (ends for ends in self._by_switch.values() if self.vpc_of(ends[0]) == vpc)

    def sample(self, vpc: str, near: str = "") -> list[Endpoint]:
        """Return a few working ends of each switch in a VPC, first those of the switch ``near``."""
        switches = sorted(
            self._switches(vpc), key=lambda ends: (ends[0].switch != near, not ends[0].is_primary)
        )
        chosen = (list(islice(self.working(ends), PER_SWITCH)) for ends in switches)
        return [end for ends in islice(filter(None, chosen), MAX_SWITCHES) for end in ends]

    def within(self, vpc: str, cidr: str) -> list[Endpoint]:
        """Return the first and the last working end of a VPC in a network, and an outside address in it."""
        network = parse_network(cidr)
        if network is None:
            return []
        entries = self._sorted_addresses(vpc, network.version)
        first = bisect_left(entries, network[0].packed, key=lambda entry: entry[0])
        last = bisect_right(entries, network[-1].packed, key=lambda entry: entry[0])
        inside = [end for _, end in entries[first:last]]
        ends = [*islice(self.working(inside), 1), *islice(self.working(reversed(inside)), 1)]
        example = EXAMPLE_ADDRESS[network.version]
        host = example if in_networks(example, cidr) else str(next(iter(network.hosts())))
        return [*ends, address_end(host)] if self._is_outside(host, cidr) else ends

    def _sorted_addresses(self, vpc: str, family: int) -> list[tuple[bytes, Endpoint]]:
        if (vpc, family) not in self._addresses:
            ends = (end for ends in self._switches(vpc) for end in ends)
            entries = ((packed(ip), end) for end in ends for ip in end.ips if (":" in ip) == (family == 6))
            self._addresses[vpc, family] = sorted(entries, key=lambda entry: entry[0])
        return self._addresses[vpc, family]

    def _is_outside(self, address: str, cidr: str) -> bool:
        """Return whether a host outside can have an address of a network. The cluster owns its unused ones."""
        network = parse_network(address)
        if network is None or network.is_multicast or network.is_link_local or network.is_loopback:
            return False
        if address in EXAMPLE_ADDRESS.values():
            return True
        if in_networks(address, self._overlay_networks) or network.is_unspecified or network.is_reserved:
            return False
        is_taken = pods_with_address(self._model, address)  # in an underlay
        return not is_taken and not any(in_networks(each, cidr) for each in self._other_addresses)

    @cached_property
    def _overlay_networks(self) -> str:
        subnets = (subnet for subnet in self._model.objects(Subnet) if not subnet.spec.vlan)
        return ",".join((service_ranges(self._model.cluster), *(item.spec.cidr_block for item in subnets)))

    @cached_property
    def _other_addresses(self) -> list[str]:
        """The addresses of the nodes, and a cluster IP of each family, in case their range is not known."""
        services = {":" in ip: ip for item in self._model.objects(Service) for ip in item.cluster_ips}
        return [*services.values(), *(ip for node in self._model.objects(Node) for ip in node.internal_ips)]


OUTSIDE = tuple(map(address_end, EXAMPLE_ADDRESS.values()))
"""A host outside the cluster, in each IP family."""
