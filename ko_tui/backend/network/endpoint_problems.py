"""Look up the problems of an endpoint, and of the objects that it depends on."""

from collections import defaultdict
from collections.abc import Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.difference import differences_in
from ko_tui.backend.network.gateways.routes import NatWithoutGateway
from ko_tui.backend.network.nodes.devices import NicDown, NoBridgeMapping
from ko_tui.backend.network.objects.subject import ObjectTraffic
from ko_tui.backend.network.ports.binding import GatewayUnbound
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.network.subnets.rows.differences import NatRows
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef

_BrokenExit = GatewayUnbound | NatRows | NatWithoutGateway | NicDown | NoBridgeMapping
"""The problems whose NAT ``rules`` do not work. The pods of those rules show them."""


class EndpointProblems:
    """The problems of a CheckResult, by endpoint and by object."""

    def __init__(self, result: CheckResult) -> None:
        self._by_name: dict[str, list[Problem]] = defaultdict(list)
        self._by_object: dict[tuple[str, str], list[Problem]] = defaultdict(list)
        for problem in (*result.problems, *(problem for problem in result.expected if problem.brief)):
            if isinstance(problem.subject, Nic):
                self._by_name[problem.subject.name].append(problem)
            elif owner := problem.owner:
                self._by_object[owner.kind, owner.path].append(problem)
        self._external = [problem for problem in result.problems if isinstance(problem, _BrokenExit)]
        self._of_node_ports: dict[tuple[str, str], list[Problem]] = defaultdict(list)  # by VPC and node
        for problem in result.problems:
            subject = problem.subject
            if (
                isinstance(subject, Nic)
                and subject.endpoint.kind == "node"
                and problem.packet_effect is Effect.STOPS
            ):
                self._of_node_ports[subject.endpoint.vpc, subject.node].append(problem)
        for difference in differences_in(result.problems):
            if difference.uuid:
                self._by_object[difference.table, difference.uuid].append(difference)
            if difference.is_fault:
                for name in difference.endpoints:
                    self._by_name[name].append(difference)

    @property
    def names(self) -> set[str]:
        """The names of the endpoints, ports, objects and routers that have a problem."""
        routers = (rule.router for problem in self._external for rule in problem.rules)
        return {*self._by_name, *routers, *(name for _, name in (*self._by_object, *self._of_node_ports))}

    def own(self, endpoint: Endpoint) -> Sequence[Problem]:
        """Return those of its port, and the rows that change its traffic. With hostNetwork, it has its node's port."""
        problems = [*self._by_name.get(endpoint.key, ()), *self._by_name.get(endpoint.lsp, ())]
        problems += (item for item in self._by_object.get(("Pod", endpoint.pod_key), ()) if item.brief)
        if endpoint.host_network:
            problems += (item for item in self._by_name.get(f"node/{endpoint.node}", ()) if item.brief)
        return problems

    def inherited(self, endpoint: Endpoint) -> Sequence[Problem]:
        """Return those of its Subnet, its Node and the traffic of its Vpc, or of its Service."""
        if endpoint.kind == "service":
            return self._by_object.get(("Service", endpoint.title), ())
        of_subnet = self._by_object.get(("Subnet", endpoint.switch), ())
        of_vpc = self._by_object.get(("Vpc", endpoint.vpc), ())
        of_traffic = (problem for problem in of_vpc if isinstance(problem.subject, ObjectTraffic))
        return [*of_subnet, *self._by_object.get(("Node", endpoint.node), ()), *of_traffic]

    def of_exits(self, endpoint: Endpoint) -> Sequence[Problem]:
        """Return those that cut a pod off from its external gateway, its physical network or its node.

        Only overlay pods in the node's VPC use the node's port.
        """
        if endpoint.host_network:
            return ()
        problems: list[Problem] = [
            problem
            for problem in self._external
            if (isinstance(problem, NicDown | NoBridgeMapping) and endpoint.lsp in problem.ports)
            or any(rule.covers(endpoint) for rule in problem.rules)
        ]
        if endpoint.kind in ("pod", "vm") and not endpoint.vlan:
            problems += self._of_node_ports.get((endpoint.vpc, endpoint.node), ())
        return problems

    def of_object(self, item: ObjectRef) -> Sequence[Problem]:
        """Return those of an object or a row."""
        row = item.kind, item.uuid
        return self._by_object.get(row if row in self._by_object else (item.kind, item.path), ())
