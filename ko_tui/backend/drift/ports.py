"""Compare the logical switch ports of pods and nodes, and the port groups that route their packets.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/pod.go, node.go and inspection.go.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from ko_tui.backend.cluster.endpoints import Endpoint, logical_ports
from ko_tui.backend.drift.difference import Difference, DifferenceType, owner_ref
from ko_tui.backend.drift.policies.targets import pod_nics
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.releases import is_recorded
from ko_tui.backend.objects import DEFAULT_PROVIDER
from ko_tui.backend.writers.policies.node_acls import node_port_group
from ko_tui.backend.writers.ports import ANY_MAC, SubnetPorts, port_addresses, port_security, subnet_ports
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_networks, split_addresses
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import MAC
from ko_tui.ovn.row_names import gateway_group

PORTS = "Logical_Switch_Port"
GROUPS = "Port_Group"
SWITCHES = "Logical_Switch"
NODE_GROUP_DELAY = (
    70.0  # seconds; a pass that runs every minute can undo, and then redo, the addition of a new pod
)
_COLUMNS = ("addresses", "port_security", "type", "parent_name")
_OWN_GATEWAY = ("eip", "snat", "north_gateway")  # annotations that route a pod past the gateway of its subnet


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


def compare_pod(model: Model, pod: Pod) -> Iterator[Difference]:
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
        port = self._model.row(PORTS, self._uuid, _COLUMNS)
        if port is None:
            yield self._difference("drift.port_missing", "missing")
            return
        switches = self._model.lookup(SWITCH_OF_PORT, self._uuid)
        if self._nic.switch not in switches:
            seen = _wrong_switch(self._nic.lsp, switches, self._nic.switch)
            yield self._difference(
                "drift.port_switch",
                table=SWITCHES,
                **_switch_ports(self._model, self._nic.switch, self._nic.lsp),
                seen=seen,
            )
            return
        for column in ("type", "parent_name"):
            if port[column]:
                yield self._difference("drift.port_type", column=column, actual=port[column])
        yield from self._addresses(port)
        if subnet := self._model.shared(_subnet_settings, self._nic.switch):
            yield from self._dhcp_options(subnet)
            if self._is_routed():
                yield from self._groups(subnet)

    def _addresses(self, port: Row) -> Iterator[Difference]:
        expected = port_addresses(self._pod, self._nic)
        if not _has_addresses(port["addresses"], expected[0]):
            is_edited = self._is_annotation_edited(port["addresses"])
            key = "drift.port_annotation" if is_edited else "drift.port_addresses"
            yield self._difference(key, **_values("addresses", expected, port["addresses"]))
            if is_edited:
                return
        yield from self._port_security(port["port_security"])

    def _is_annotation_edited(self, addresses: Sequence[str]) -> bool:
        """Return whether the port has the addresses that the kubelet reports for the pod, and the annotation others."""
        ips = set(self._pod.ips) if self._nic.provider == DEFAULT_PROVIDER else set()
        return bool(ips) and ips.isdisjoint(self._nic.ips) and ips <= _words(addresses)

    def _port_security(self, actual: Sequence[str]) -> Iterator[Difference]:
        expected = port_security(self._pod, self._nic)
        if list(actual) == expected:
            return
        needed = _words(expected or port_addresses(self._pod, self._nic)[:1])
        needed = {word for word in needed if MAC.fullmatch(word) or parse_networks(word)}
        allowed = _words(actual)
        values = _values("port_security", expected, actual)
        if actual and not needed <= allowed:
            yield self._difference("drift.port_security", **values)
        elif expected and (not actual or (allowed > needed and not self._pod.ovn_annotation("aaps"))):
            yield self._difference("drift.port_unsecured", **values)

    def _dhcp_options(self, subnet: SubnetPorts) -> Iterator[Difference]:
        """Yield the DHCP options that the port of a VM lacks. Other pods get their addresses from kube-ovn-cni."""
        if not self._nic.vm:
            return
        for column, uuid in subnet.dhcp_options:
            port = self._model.row(PORTS, self._uuid, (column,))
            if port and not port[column] and self._model.row("DHCP_Options", uuid):
                yield self._difference("drift.port_dhcp", column=column, expected=uuid)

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
            if is_gateway and group != gateway:
                yield self._membership("drift.gateway_stale", "stale", group)
        for node_group in self._model.lookup(_GROUP_OF_NODE, nic.node):
            lacks_gateway = subnet.in_gateway_group and gateway not in groups and self._lacks_gateway(gateway)
            lacks_node = subnet.in_node_group and node_group not in groups and self._lacks_node(node_group)
            yield from self._missing_members(
                gateway if lacks_gateway else "", node_group if lacks_node else ""
            )

    def _lacks_gateway(self, group: str) -> bool:
        return not any(map(self._pod.ovn_annotation, _OWN_GATEWAY)) and not self._is_member(group)

    def _lacks_node(self, group: str) -> bool:
        """The periodic pass keeps only the pods whose first NIC is in the default VPC."""
        is_kept = self._pod.ovn_annotation("logical_router") == self._model.flags.cluster_router
        return is_kept and self._is_member(group) is False

    def _is_member(self, name: str) -> bool | None:
        """Return whether the port is in a group, whatever its external IDs; None if the group does not exist."""
        group = self._model.named(GROUPS, name, ("ports",))
        return None if group is None else self._uuid in group["ports"]

    def _missing_members(self, gateway: str, node_group: str) -> Iterator[Difference]:
        """Yield the differences for the groups that lack the port; "" stands for one that does not."""
        if gateway and not self._model.uuid_of(GROUPS, gateway):
            subnet = ObjectRef("Subnet", self._nic.switch)
            yield self._difference(
                "drift.gateway_group", "missing", owner=subnet, table=GROUPS, row=gateway, uuid=""
            )
        elif gateway and node_group:
            yield from (
                self._membership("drift.gateway_member", "missing", group) for group in (gateway, node_group)
            )
        elif not is_recorded(self._model.image_release):
            return  # only a port that is in neither of its groups is certainly wrong
        elif gateway:
            yield self._membership("drift.gateway_member", "missing", gateway)
        elif node_group:
            yield self._membership("drift.node_member", "missing", node_group, delay=NODE_GROUP_DELAY)

    def _membership(self, key: str, kind: DifferenceType, group: str, **fields: Any) -> Difference:
        fields["expected" if kind == "missing" else "actual"] = self._nic.lsp
        uuid = self._model.uuid_of(GROUPS, group)
        return self._difference(key, kind, table=GROUPS, row=group, uuid=uuid, column="ports", **fields)

    def _difference(self, key: str, kind: DifferenceType = "different", **fields: Any) -> Difference:
        pod = self._pod
        nic = self._nic
        annotate = ["kubectl", "annotate", "pod", "-n", pod.namespace, pod.name]
        allocated, routed = (f"{nic.provider}.kubernetes.io/{name}-" for name in ("allocated", "routed"))
        facts = {
            "node": nic.node,
            "subnet": nic.switch,
            "port": nic.lsp,
            "rewrite": shlex.join([*annotate, allocated]),
            "reroute": shlex.join([*annotate, routed]),
            "delete": _delete_command(nic.lsp),
        }
        defaults: dict[str, Any] = {
            "owner": owner_ref("Pod", pod.raw),
            "table": PORTS,
            "row": nic.lsp,
            "uuid": self._uuid,
        }
        return Difference(
            key=key, type=kind, affected=[pod.key], inputs=[pod.raw], facts=facts, **defaults | fields
        )


def compare_node(model: Model, node: Node) -> Iterator[Difference]:
    """Yield the differences of a node's port on the join switch, and of its port group."""

    name = node.ovn_annotation("port_name")
    switch = node.ovn_annotation("logical_switch")
    if node.is_terminating or not (
        name and node.ovn_annotation("allocated") and model.uuid_of(SWITCHES, switch)
    ):
        return

    def difference(key: str, **fields: Any) -> Difference:
        facts = {"node": node.name, "delete": _delete_command(name)}
        if fields.get("case") == "different":
            facts["command"] = _set_command(name, fields["column"], fields["expected"])
        return Difference(key=key, owner=owner_ref("Node", node), inputs=[node], facts=facts, **fields)

    port = model.named(PORTS, name, _COLUMNS)
    if port is None:
        yield difference("drift.node_port", type="missing", table=PORTS, row=name)
    else:
        for fields in _node_port_fields(model, node, port):
            defaults = {"case": "different", "table": PORTS, "row": name, "uuid": model.uuid_of(PORTS, name)}
            yield difference("drift.node_port", type="different", **defaults | fields)
    if not model.uuid_of(GROUPS, node_port_group(node)):
        yield difference("drift.node_group", type="missing", table=GROUPS, row=node_port_group(node))


def _node_port_fields(model: Model, node: Node, port: Row) -> Iterator[dict[str, str]]:
    name = node.ovn_annotation("port_name")
    switch = node.ovn_annotation("logical_switch")
    expected = " ".join(
        (node.ovn_annotation("mac_address"), *split_addresses(node.ovn_annotation("ip_address")))
    )
    if switch not in (switches := model.lookup(SWITCH_OF_PORT, port["_uuid"])):
        yield {
            "case": "switch",
            "table": SWITCHES,
            **_switch_ports(model, switch, name),
            "seen": _wrong_switch(name, switches, switch),
        }
    if not _has_addresses(port["addresses"], expected):
        yield _values("addresses", [expected], port["addresses"])
    if port["port_security"]:  # the node also sends the packets of other hosts
        yield _values("port_security", (), port["port_security"])
    yield from (_values(column, (), [port[column]]) for column in ("type", "parent_name") if port[column])


def _has_addresses(actual: Sequence[str], expected: str) -> bool:
    """Return whether the column ``addresses`` has one entry with this MAC and these IP addresses, in any order."""
    return expected in actual or _words(actual) - {ANY_MAC} == _words([expected])


def _words(entries: Iterable[str]) -> set[str]:
    return set(" ".join(entries).lower().split())


def _values(column: str, expected: Iterable[str], actual: Iterable[str]) -> dict[str, Any]:
    return {"column": column, "expected": ", ".join(expected), "actual": ", ".join(actual)}


def _switch_ports(model: Model, switch: str, port: str) -> dict[str, Any]:
    return {"row": switch, "uuid": model.uuid_of(SWITCHES, switch), "column": "ports", "expected": port}


def _wrong_switch(port: str, actual: Iterable[str], expected: str) -> str:
    return tr(
        "{port} is on {actual}, expected {expected}", port=port, actual=", ".join(actual), expected=expected
    )


def _set_command(port: str, column: str, expected: str) -> str:
    """Return the command that corrects a column of a node's port. All but ``addresses`` have to be empty."""
    arguments = {
        "addresses": ["lsp-set-addresses", port, expected],
        "port_security": ["lsp-set-port-security", port],
        "type": ["lsp-set-type", port, ""],
        "parent_name": ["clear", PORTS, port, column],
    }
    return shlex.join(["kubectl", "ko", "nbctl", *arguments[column]])


def _delete_command(port: str) -> str:
    return shlex.join(["kubectl", "ko", "nbctl", "lsp-del", port])
