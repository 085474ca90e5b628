"""Northbound rows that do not match the objects, with the flows that ovn-northd makes of them."""

from functools import partial
from typing import Any

from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.gateways.rows import GatewayGone, NoGatewayAddress, RemoteGatewayGone
from ko_tui.backend.network.harm.notes import HarmlessDifference, UnrecordedDifference
from ko_tui.backend.network.invalid_matches import InvalidMatch
from ko_tui.backend.network.policies.written_rows.by_hand import AllowingAcl, DroppingAcl, ManualPolicyRow
from ko_tui.backend.network.policies.written_rows.differences import (
    AlteredRules,
    DenyAllMember,
    NoBasicAcl,
    NodeAcls,
    NotInForce,
    StaleAddress,
    StaleMember,
    TooClosed,
    TooOpen,
    UnusedSubnetAcls,
)
from ko_tui.backend.network.policies.written_rows.unowned import DeletedPolicy, DeletedPolicyRows
from ko_tui.backend.network.ports.node_rows import JoinPort, NoNodeGroup
from ko_tui.backend.network.ports.row_differences import (
    EditedAnnotation,
    InOtherGatewayGroup,
    NoDhcpOptions,
    NoGatewayGroup,
    NoPort,
    NoPortSecurity,
    NotInGatewayGroup,
    NotInNodeGroup,
    WrongAddresses,
    WrongPortSecurity,
    WrongPortType,
    WrongSwitch,
)
from ko_tui.backend.network.ports.unowned_rows import ManualPort, UnownedPort
from ko_tui.backend.network.services.rows import OldVip, ServiceRows
from ko_tui.backend.network.subnets.rows.differences import (
    EgressRows,
    GatewayPolicy,
    NatRows,
    NodePolicy,
    VpcRows,
)
from ko_tui.backend.network.subnets.rows.unowned import FormerRouter, ManualRow, OldRow, OrphanRow
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example
from tests.support.row_changes import (
    POLICY,
    ROUTE,
    SWITCH_PORT,
    VENDOR,
    Change,
    altered,
    on_router,
    with_vip,
    without,
)

POD = "default/client"
PORT = "client.default"
NODE = "kube-ovn-worker"
NP = "prod/np1"
SELECTED = "prod/api-6b9f7"
_OTHER = "02:00:00:00:00:99 10.16.0.77"
_GATEWAY_GROUP = "ovn.default.kube.ovn.worker"
_NODE_GROUP = "node.kube.ovn.worker2"
_BALANCER = "cluster-tcp-loadbalancer"
_NONE: Any = ["set", []]


def _set(table: str, record: str, **columns: Any) -> Change:
    return lambda cluster: cluster.set(table, record, **columns)


def _delete(table: str, record: str) -> Change:
    return lambda cluster: cluster.delete(table, record)


def _join(name: str, table: str = "Port_Group", port: str = PORT) -> Change:
    return lambda cluster: cluster.add(
        table, name, "ports", ["uuid", cluster.row(SWITCH_PORT, port)["_uuid"]]
    )


def _leave(name: str, table: str = "Port_Group", port: str = PORT) -> Change:
    return lambda cluster: cluster.remove(
        table, name, "ports", ["uuid", cluster.row(SWITCH_PORT, port)["_uuid"]]
    )


def _both(first: Change, second: Change) -> Change:
    return lambda cluster: (first(cluster), second(cluster))


def _annotate(pod: str, name: str, value: str) -> Change:
    annotation = {f"ovn.kubernetes.io/{name}": value}
    return lambda cluster: cluster.edit_object(
        "Pod", pod, lambda item: item["metadata"]["annotations"].update(annotation)
    )


def _spec(kind: str, key: str, **fields: Any) -> Change:
    return lambda cluster: cluster.edit_object(kind, key, lambda item: item["spec"].update(fields))


def _insert(table: str, **row: Any) -> Change:
    column = {"ACL": "acls", SWITCH_PORT: "ports"}.get(table)
    return lambda cluster: cluster.insert(
        table, row, ("Logical_Switch", "ovn-default", column) if column else None
    )


def _peers(*addresses: str) -> Change:
    return _set("Address_Set", "np1.prod.ingress.allow.IPv4.0", addresses=["set", list(addresses)])


def _acl(action: str) -> Change:
    def change(cluster: ChangedCluster) -> None:
        uuid = "0000ac10-0000-0000-0000-000000000000"
        row = {"direction": "to-lport", "priority": 5000, "match": "ip4.dst == 10.16.0.20", "action": action}
        cluster.restore(cluster.database.changed([("ACL", uuid, row)]))
        cluster.add("Logical_Switch", "ovn-default", "acls", ["uuid", uuid])

    return change


def _delete_dhcp_acls(cluster: ChangedCluster) -> None:
    """Put the pod that uses DHCP into a security group whose own rules do not allow that."""
    _annotate("default/dhcp-pod", "security_groups", "sg1")(cluster)
    _spec("SecurityGroup", "sg1", egressRules=[])(cluster)
    for group in ("ovn.sg.sg1", "ovn.sg.kubeovn_deny_all"):
        _join(group, port="dhcp-pod.default")(cluster)
    cluster.add("Address_Set", "ovn.sg.sg1.associated.v4", "addresses", "10.17.0.5")
    for row in list(cluster.database.table("ACL").containing("inport == @ovn.sg.sg1")):
        if "udp.dst == 67" in row["match"] or row["priority"] > 2005:
            cluster.delete("ACL", row["_uuid"])


def _add_egress_gateway(cluster: ChangedCluster) -> None:
    spec = {
        "policies": [{"ipBlocks": ["10.16.0.10"]}],
        "selectors": [{"podSelector": {}, "namespaceSelector": {}}],
    }
    status = {"ready": True, "internalIPs": ["10.16.0.99"]}
    cluster.add_object(
        "VpcEgressGateway",
        {"metadata": {"namespace": "default", "name": "out"}, "spec": spec, "status": status},
    )


def _add_fip(cluster: ChangedCluster) -> None:
    status = {"ready": True, "vpc": "ovn-cluster", "v4Eip": "203.0.113.77", "v4Ip": "10.16.0.10"}
    cluster.add_object(
        "OvnFip", {"metadata": {"name": "new"}, "spec": {"v4Ip": "10.16.0.10"}, "status": status}
    )


_drop = partial(on_router, "ovn-cluster", POLICY, priority=32000, action="drop")
_route = partial(on_router, "vpc2", ROUTE, ip_prefix="192.0.2.0/24", nexthop="10.16.0.7")

_EXAMPLES = [
    Example(NoPort, POD, _delete(SWITCH_PORT, PORT)),
    Example(WrongAddresses, POD, _set(SWITCH_PORT, PORT, addresses=_OTHER), pod=POD),
    Example(EditedAnnotation, POD, _annotate(POD, "ip_address", "10.16.0.77")),
    Example(WrongPortSecurity, POD, _set(SWITCH_PORT, PORT, port_security=_OTHER)),
    Example(
        NoPortSecurity,
        POD,
        _both(_annotate(POD, "port_security", "true"), _set(SWITCH_PORT, PORT, port_security=_NONE)),
    ),
    Example(
        WrongSwitch, POD, _both(_join("join", "Logical_Switch"), _leave("ovn-default", "Logical_Switch"))
    ),
    Example(WrongPortType, POD, _set(SWITCH_PORT, PORT, type="localport")),
    Example(
        NoDhcpOptions,
        "default/dhcp-pod",
        _both(
            _annotate("default/dhcp-pod", "virtualmachine", "dhcp-pod"),
            _set(SWITCH_PORT, "dhcp-pod.default", dhcpv4_options=_NONE),
        ),
    ),
    Example(NotInGatewayGroup, POD, _leave(_GATEWAY_GROUP), pod=POD),
    Example(InOtherGatewayGroup, POD, _join(f"{_GATEWAY_GROUP}2")),
    Example(NoGatewayGroup, "ovn-default", _delete("Port_Group", _GATEWAY_GROUP)),
    Example(NotInNodeGroup, SELECTED, _leave(_NODE_GROUP, port="api-6b9f7.prod")),
    Example(NoNodeGroup, f"{NODE}2", _delete("Port_Group", _NODE_GROUP)),
    Example(JoinPort, NODE, _delete(SWITCH_PORT, f"node-{NODE}")),
    Example(UnownedPort, "gone", _insert(SWITCH_PORT, name="gone", external_ids=VENDOR)),
    Example(ManualPort, "own", _insert(SWITCH_PORT, name="own")),
    Example(VpcRows, "ovn-cluster", without(ROUTE, '"::/0"')),
    Example(GatewayPolicy, "ovn-default", without(POLICY, f"{_GATEWAY_GROUP}_ip4"), pod=POD),
    Example(NodePolicy, NODE, altered(POLICY, "172.18.0.3", action="drop", nexthops=_NONE)),
    Example(HarmlessDifference, NODE, without(POLICY, "172.18.0.3")),
    Example(
        UnrecordedDifference,
        NODE,
        _both(without(POLICY, "172.18.0.3"), lambda cluster: cluster.set_image_tag("v1.16.99")),
    ),
    Example(NatRows, "new", _add_fip, pod="default/client"),
    Example(EgressRows, "default/out", _add_egress_gateway),
    Example(NoGatewayAddress, "default/out", _add_egress_gateway),
    Example(
        GatewayGone, "ovn-cluster", altered("Gateway_Chassis", "ovn-cluster-external", chassis_name="gone")
    ),
    Example(
        RemoteGatewayGone,
        "vpc2",
        _both(
            _insert("Logical_Switch", name="ts", other_config=["map", [["interconn-ts", "ts"]]]),
            _route(external_ids=["map", [["ic-learned-route", "1"]]]),
        ),
    ),
    Example(OldRow, "ovn-cluster", _drop(match="ip4.src == 10.16.0.10", external_ids=VENDOR)),
    Example(
        InvalidMatch,
        "vpc2",
        on_router("vpc2", POLICY, priority=9, match="ip4.dst = 10.0.0.1", action="allow"),
    ),
    Example(ManualRow, "192.0.2.0/24", _route()),
    Example(OrphanRow, "gone", _insert("Logical_Switch", name="gone", external_ids=VENDOR)),
    Example(FormerRouter, "attach-net", _spec("Subnet", "attach-net", vpc="vpc2")),
    Example(
        ServiceRows,
        "kube-system/kube-dns",
        with_vip("cluster-udp-loadbalancer", "10.96.0.10:53", lambda backends: backends[1:]),
    ),
    Example(OldVip, _BALANCER, with_vip(_BALANCER, "10.96.9.9:80", lambda _: ["10.16.0.99:80"])),
    Example(NotInForce, NP, _delete("Port_Group", "np1.prod"), pod=SELECTED),
    Example(TooOpen, NP, _peers("10.16.0.10", "10.16.0.11"), pod="default/server"),
    Example(TooClosed, NP, _peers(), pod=POD),
    Example(StaleAddress, NP, _peers("10.16.0.10", "10.16.9.9")),
    Example(AlteredRules, NP, altered("ACL", '@np1.prod && ip"', priority=2002)),
    Example(StaleMember, NP, _join("np1.prod")),
    Example(NoBasicAcl, "sg1", _delete_dhcp_acls),
    Example(DenyAllMember, POD, _join("ovn.sg.kubeovn_deny_all"), pod=POD),
    Example(UnusedSubnetAcls, "external", _spec("Subnet", "external", private=True)),
    Example(NodeAcls, f"{NODE}2", without("ACL", "ip4.src == 172.18.0.4")),
    Example(DeletedPolicy, NP, lambda cluster: cluster.delete_object("NetworkPolicy", NP)),
    Example(
        DeletedPolicyRows, "gone", _insert("Address_Set", name="gone", external_ids=["map", [["sg", "gone"]]])
    ),
    Example(ManualPolicyRow, "own", _insert("Address_Set", name="own")),
    Example(DroppingAcl, "0000ac10", _acl("drop"), pod=SELECTED),
    Example(AllowingAcl, "0000ac10", _acl("allow")),
]


def _with_flows(example: Example) -> Example:
    """Let the flows follow the rows, if a packet decides about the problem."""
    problem: Any = example.problem
    needs_packet = problem.is_predicted and problem.severity is not Severity.INFO
    if needs_packet or issubclass(problem, HarmlessDifference):
        return example._replace(change=_both(example.change, ChangedCluster.run_northd))
    return example


EXAMPLES = list(map(_with_flows, _EXAMPLES))
