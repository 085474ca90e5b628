"""Compare the logical switch ports of pods, and the port groups that route their packets.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/pod.go and inspection.go.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from ko_tui.backend.access.cluster.endpoints import Endpoint, logical_ports
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import is_modelled
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.network.difference import Difference, DifferenceType, last_change
from ko_tui.backend.network.policies.node_acls import node_port_group
from ko_tui.backend.network.policies.workloads import pod_nics
from ko_tui.backend.network.ports.row_differences import (
    EditedAnnotation,
    InOtherGatewayGroup,
    NoDhcpOptions,
    NoGatewayGroup,
    NoPort,
    NoPortSecurity,
    NoServiceGroup,
    NotInGatewayGroup,
    NotInNodeGroup,
    PortDifference,
    WrongAddresses,
    WrongPortSecurity,
    WrongPortType,
    WrongSwitch,
)
from ko_tui.backend.network.writers.ports import (
    ANY_MAC,
    SubnetPorts,
    port_addresses,
    port_security,
    subnet_ports,
)
from ko_tui.ovn.addresses import canonical_networks, canonical_port_entry, in_networks, parse_networks
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import MAC
from ko_tui.ovn.row_names import SERVICE_PROXY_PREFIX, gateway_group
from ko_tui.texts.i18n import tr

PORTS = "Logical_Switch_Port"
GROUPS = "Port_Group"
SWITCHES = "Logical_Switch"
PORT_COLUMNS = ("addresses", "port_security", "type", "parent_name")
OWN_GATEWAY = ("eip", "snat", "north_gateway")  # annotations that route a pod past the gateway of its subnet


def _node_group_members(group: Row) -> Iterable[tuple[str, tuple[str, bool]]]:
    ids = group["external_ids"]
    membership = group["name"], "subnet" in ids
    return ((port, membership) for port in group["ports"]) if "node" in ids else ()


SWITCH_OF_PORT: Index[str] = Index(
    SWITCHES, lambda switch: ((port, switch["name"]) for port in switch["ports"]), ("name", "ports")
)
PODS_OF_PORT: Index[tuple[str, bool]] = Index(
    "Pod", lambda pod: ((port, (pod.key, pod.has_ended)) for port in logical_ports(pod.raw))
)
"""The key of each pod that has a port, and whether it has ended."""
_GROUPS_OF_PORT = Index(GROUPS, _node_group_members, ("name", "ports", "external_ids"))
_GROUP_OF_NODE: Index[str] = Index("Node", lambda node: ((node.name, node_port_group(node)),))
_SUBNET_SETTINGS: Index[str] = Index(
    "Subnet",
    lambda item: (
        (item.name, repr((item.spec, item.status.dhcp_v4_options_uuid, item.status.dhcp_v6_options_uuid))),
    ),
)


@ObjectRows.check_kinds(Pod)
def check_pod(model: Model, _: Subject, pod: Pod) -> Iterator[Difference]:
    """Yield the differences of the ports that the controller has allocated for a pod that has not ended."""
    if pod.is_terminating or pod.has_ended:
        return
    for nic in pod_nics(model, pod.key):
        # A switch that is missing is the difference of its Subnet.
        if pod.ovn_annotation("allocated", nic.provider) == "true" and model.uuid_of(SWITCHES, nic.switch):
            yield from _PodPort(model, pod, nic).differences()


def _subnet_settings(model: Model, name: str) -> SubnetPorts | None:
    """Return the settings of a Subnet. The counters in its status do not repeat the caller."""
    model.lookup(_SUBNET_SETTINGS, name)
    with model.recording():
        item = model.object(Subnet, name)
    return None if item is None else subnet_ports(item, model.flags)


class _PodPort:
    """The port of one NIC."""

    def __init__(self, model: Model, pod: Pod, nic: Endpoint) -> None:
        self._model = model
        self._pod = pod
        self._nic = nic
        self._uuid = model.uuid_of(PORTS, nic.lsp)

    def differences(self) -> Iterator[Difference]:
        port = self._model.row(PORTS, self._uuid, PORT_COLUMNS)
        if port is None:
            yield self._difference(NoPort, "missing")
            return
        if self._nic.switch not in self._model.lookup(SWITCH_OF_PORT, self._uuid):
            yield self._difference(WrongSwitch, **wrong_switch(self._model, self._nic.lsp, self._nic.switch))
            return
        for column in ("type", "parent_name"):
            if port[column]:
                yield self._difference(WrongPortType, column=column, actual=port[column])
        yield from self._addresses(port)
        if subnet := self._model.shared(_subnet_settings, self._nic.switch):
            yield from self._dhcp_options(subnet)
            if self._is_routed():
                yield from self._groups(subnet)

    def _addresses(self, port: Row) -> Iterator[Difference]:
        expected = port_addresses(self._pod, self._nic)
        if not has_addresses(port["addresses"], expected[0]):
            is_edited = self._is_annotation_edited(port["addresses"])
            problem = EditedAnnotation if is_edited else WrongAddresses
            yield self._difference(problem, **wrong_values("addresses", expected, port["addresses"]))
            if is_edited:
                return
        yield from self._port_security(port["port_security"])

    def _is_annotation_edited(self, addresses: Sequence[str]) -> bool:
        """Return whether the port has the addresses that the kubelet reports for the pod, and the annotation others."""
        ips = set(self._pod.ips) if self._nic.provider == DEFAULT_PROVIDER else set()
        return bool(ips) and ips.isdisjoint(self._nic.ips) and ips <= _hosts(addresses)

    def _port_security(self, actual: Sequence[str]) -> Iterator[Difference]:
        expected = port_security(self._pod, self._nic)
        if list(actual) == expected:
            return
        needed = _words(expected or port_addresses(self._pod, self._nic)[:1])
        needed = {word for word in needed if MAC.fullmatch(word) or parse_networks(word)}
        allowed = set(map(_secured, _words(actual)))
        values = wrong_values("port_security", expected, actual)
        if actual and not _permits(allowed, needed):
            yield self._difference(WrongPortSecurity, **values)
        elif expected and (
            _has_no_ip(allowed) or (allowed - needed and not self._pod.ovn_annotation("aaps"))
        ):
            yield self._difference(NoPortSecurity, **values)

    def _dhcp_options(self, subnet: SubnetPorts) -> Iterator[Difference]:
        """Yield the DHCP options that the port of a VM lacks. Other pods get their addresses from kube-ovn-cni."""
        if not self._nic.vm:
            return
        for column, uuid in subnet.dhcp_options:
            port = self._model.row(PORTS, self._uuid, (column,))
            if port and not port[column] and self._model.row("DHCP_Options", uuid):
                yield self._difference(NoDhcpOptions, column=column, expected=uuid)

    def _is_routed(self) -> bool:
        """Return whether the port's node is settled: while a VM migrates, two pods have its port."""
        if self._pod.ovn_annotation("routed", self._nic.provider) != "true":
            return False
        pods = self._model.lookup(PODS_OF_PORT, self._nic.lsp) if self._nic.vm else ()
        return sum(not has_ended for _, has_ended in pods) <= 1

    def _groups(self, subnet: SubnetPorts) -> Iterator[Difference]:
        nic = self._nic
        groups = dict(list(self._model.lookup(_GROUPS_OF_PORT, self._uuid)))
        gateway = gateway_group(nic.switch, nic.node)
        for group, is_gateway in groups.items():
            if is_gateway and group != gateway and not group.startswith(SERVICE_PROXY_PREFIX):
                yield self._membership(InOtherGatewayGroup, "stale", group)
        for node_group in self._model.lookup(_GROUP_OF_NODE, nic.node):
            lacks_gateway = subnet.in_gateway_group and gateway not in groups and self._lacks_gateway(gateway)
            lacks_node = subnet.in_node_group and node_group not in groups and self._lacks_node(node_group)
            yield from self._missing_members(
                subnet, gateway if lacks_gateway else "", node_group if lacks_node else ""
            )

    def _lacks_gateway(self, group: str) -> bool:
        return not any(map(self._pod.ovn_annotation, OWN_GATEWAY)) and not self._is_member(group)

    def _lacks_node(self, group: str) -> bool:
        """The periodic pass keeps only the pods whose first NIC is in the default VPC."""
        is_kept = self._pod.ovn_annotation("logical_router") == self._model.flags.cluster_router
        return is_kept and self._is_member(group) is False

    def _is_member(self, name: str) -> bool | None:
        """Return whether the port is in a group, whatever its external IDs; None if the group does not exist."""
        group = self._model.named(GROUPS, name, ("ports",))
        return None if group is None else self._uuid in group["ports"]

    def _missing_members(self, settings: SubnetPorts, gateway: str, node_group: str) -> Iterator[Difference]:
        """Yield the differences for the groups that lack the port; "" stands for one that does not."""
        if gateway and not self._model.uuid_of(GROUPS, gateway):
            subnet = ObjectRef("Subnet", self._nic.switch)
            problem = NoGatewayGroup if settings.in_node_group else NoServiceGroup
            yield self._difference(problem, "missing", belongs_to=subnet, table=GROUPS, row=gateway, uuid="")
        elif gateway and node_group:
            yield from (
                self._membership(NotInGatewayGroup, "missing", group) for group in (gateway, node_group)
            )
        elif not is_modelled(self._model.image_release):
            return  # only a port that is in neither of its groups is certainly wrong
        elif gateway:
            yield self._membership(NotInGatewayGroup, "missing", gateway)
        elif node_group:
            yield self._membership(NotInNodeGroup, "missing", node_group)

    def _membership(self, problem: type[PortDifference], how: DifferenceType, group: str) -> Difference:
        member = {"expected" if how == "missing" else "actual": self._nic.lsp}
        uuid = self._model.uuid_of(GROUPS, group)
        return self._difference(problem, how, table=GROUPS, row=group, uuid=uuid, column="ports", **member)

    def _difference(
        self, problem: type[PortDifference], how: DifferenceType = "different", **fields: Any
    ) -> Difference:
        pod = self._pod
        fields = {"table": PORTS, "row": self._nic.lsp, "uuid": self._uuid, **fields}
        return problem(
            subject=ObjectRows.of(pod),
            type=how,
            nic=self._nic,
            affected=[pod.key],
            changed_at=last_change(pod),
            **fields,
        )


def has_addresses(actual: Sequence[str], expected: str) -> bool:
    """Return whether the column ``addresses`` has one entry with this MAC and these IP addresses, in any order."""
    return expected in actual or _hosts(actual) - {ANY_MAC} == _hosts([canonical_port_entry(expected)])


def _hosts(entries: Iterable[str]) -> set[str]:
    """Return the addresses of a port without their prefix lengths."""
    return {word.partition("/")[0] for word in _words(entries)}


def _has_no_ip(allowed: set[str]) -> bool:
    return all(map(MAC.fullmatch, allowed))


def _permits(allowed: set[str], needed: set[str]) -> bool:
    """Return whether port security passes all needed addresses. Without IP addresses, it checks only the MAC."""
    if _has_no_ip(allowed):
        return not any(map(MAC.fullmatch, needed - allowed))
    return all(in_networks(word, ",".join(allowed)) for word in needed - allowed)


def _secured(word: str) -> str:
    """Return what a word of ``port_security`` allows: a whole network only if it has no host bits (ovn-nb(5))."""
    address = word.partition("/")[0]
    return word if canonical_networks(word).startswith(f"{address}/") else address


def _words(entries: Iterable[str]) -> set[str]:
    return set(" ".join(entries).split())


def wrong_values(column: str, expected: Iterable[str], actual: Iterable[str]) -> dict[str, Any]:
    """Return the fields of the difference for a column of a port."""
    return {"column": column, "expected": ", ".join(expected), "actual": ", ".join(actual)}


def wrong_switch(model: Model, port: str, switch: str) -> dict[str, Any]:
    """Return the fields of the difference for a port that is not on its switch."""
    actual = ", ".join(model.lookup(SWITCH_OF_PORT, model.uuid_of(PORTS, port)))
    seen = tr("{port} is on {actual}, expected {expected}", port=port, actual=actual, expected=switch)
    uuid = model.uuid_of(SWITCHES, switch)
    return {"table": SWITCHES, "row": switch, "uuid": uuid, "column": "ports", "expected": port, "seen": seen}
