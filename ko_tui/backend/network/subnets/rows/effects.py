"""What a row of a switch or router does for traffic, which pods depend on it, and how to have it written again."""

from collections.abc import Mapping, Sequence
from typing import Any

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnNatRule
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc, VpcEgressGateway
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.model.advice import shell_command
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.difference import nbctl_command
from ko_tui.backend.network.subnets.rows.differences import (
    EgressRows,
    GatewayPolicy,
    NatRows,
    NodePolicy,
    RoutingDifference,
    SubnetBalancers,
    SubnetLink,
    SubnetPolicy,
    SubnetRows,
    VpcRouter,
    VpcRows,
)
from ko_tui.backend.network.subnets.rows.keys import ADDRESS_SET, NAT, PORT_GROUP, NetworkRowKey, pods_in
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.service_policies import DROP_PRIORITY, REROUTE_PRIORITY
from ko_tui.backend.network.writers.stable_objects import stable_objects
from ko_tui.backend.network.writers.subnet_gateways import GATEWAY_PRIORITY, node_group_name
from ko_tui.backend.network.writers.subnet_options import DHCP
from ko_tui.backend.network.writers.topology_rows import (
    POLICY,
    ROUTE,
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    SWITCH_PORT,
    route_match,
)
from ko_tui.backend.network.writers.underlay import U2O_IDS
from ko_tui.backend.network.writers.vpc_external import GATEWAY_LABEL, gateway_nodes
from ko_tui.ovn.addresses import ip_field
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import N_, tr

RESYNC_ANNOTATION = "resync.kubernetes.io/time"  # 1.16 ignores annotations of a Vpc without ".kubernetes.io/"
_TITLES = {
    SWITCH: N_("switch {name}"),
    ROUTER: N_("router {name}"),
    SWITCH_PORT: N_("switch port {name}"),
    ROUTER_PORT: N_("router port {name}"),
    POLICY: N_("router policy {name}"),
    ROUTE: N_("route {name}"),
    NAT: N_("NAT rule {name}"),
    DHCP: N_("DHCP configuration {name}"),
    BALANCER: N_("load balancer {name}"),
    ADDRESS_SET: N_("address set {name}"),
}
_VPC_CASES = {ROUTER: "router", ROUTE: "route", POLICY: "policy", BALANCER: "balancer"}
_SUBNET_CASES = {SWITCH: "switch", DHCP: "dhcp", BALANCER: "balancer", ROUTE: "route", ADDRESS_SET: "u2o"}
_SUBNET_PROBLEMS: Mapping[str, type[SubnetRows]] = {
    **dict.fromkeys(("switch", "router_port", "localnet"), SubnetLink),
    "gateway": GatewayPolicy,
    "policy": SubnetPolicy,
    "balancer": SubnetBalancers,
}
_POLICY_CASES = {
    GATEWAY_PRIORITY: "gateway",
    DROP_PRIORITY: "service_drop",
    REROUTE_PRIORITY: "service_proxy",
}
_PORT_CASES = {"router": "router_port", "localnet": "localnet"}  # by the type of a switch port


def row_title(key: NetworkRowKey) -> str:
    """Return a row as a phrase: ``router port ovn-cluster-join``."""
    return tr(_TITLES[key.table], name=key.name)


def effect_of(
    kind: str, key: NetworkRowKey, row: Row, column: str = ""
) -> tuple[type[RoutingDifference], str]:
    """Return the problem and its case for an object's row, or for one of its columns."""
    if kind == "Subnet":
        case = _subnet_case(key, row, column)
        return _SUBNET_PROBLEMS.get(case, SubnetRows), case
    if kind == "Vpc":
        return (VpcRouter if key.table == ROUTER else VpcRows), _vpc_case(key, row)
    if kind in OVN_NAT_KINDS:
        return NatRows, kind
    return (NodePolicy if kind == "Node" else EgressRows), ""


def _subnet_case(key: NetworkRowKey, row: Row, column: str) -> str:
    if key.table == SWITCH_PORT:
        return _PORT_CASES.get(row["type"], "address")
    if key.table == ROUTER_PORT:
        by_column = {"options": "route", "ipv6_ra_configs": "dhcp"}
        return by_column.get(column.partition(":")[0], "router_port")
    if key.table == POLICY:
        if U2O_IDS.items() <= row["external_ids"].items():
            return "u2o"
        return _POLICY_CASES.get(row["priority"], "policy")
    return _SUBNET_CASES[key.table]


def _vpc_case(key: NetworkRowKey, row: Row) -> str:
    if key.table in _VPC_CASES:
        return _VPC_CASES[key.table]
    if row.get("peer"):
        return "peering"
    return "bfd" if "bfd-only" in row["options"] else "external"


def packet_facts(key: NetworkRowKey, rows: Mapping[NetworkRowKey, Sequence[Row]]) -> dict[str, Any]:
    """Return the packets that an expected row applies to: a ``match`` with its address ``sets``, and a ``rank``."""
    row = rows[key][0]
    sets = {
        other.name: wanted[0]["addresses"] for other, wanted in rows.items() if other.table == ADDRESS_SET
    }
    rank = 0
    if key.table == POLICY:
        rank = row["priority"]
        match = row["match"]
    elif key.table == ROUTE:
        rank, match = route_match(row["ip_prefix"], row["policy"])
    elif key.table == NAT:
        match = _either(src=[row["logical_ip"]], dst=[row["external_ip"]])
    elif key.table == ADDRESS_SET and row["addresses"]:
        match = _either(src=row["addresses"])
    elif key.table == BALANCER and row["vips"]:
        match = _either(dst=list(map(host_of, row["vips"])))
    else:
        return {}
    return {"match": match, "sets": sets, "rank": rank}


def _either(**addresses: Sequence[str]) -> str:
    terms = (
        f"{ip_field(address)}.{side} == {address}" for side, values in addresses.items() for address in values
    )
    return " || ".join(terms)


def affected_pods(model: Model, item: TypedObject, row: Row) -> Sequence[str]:
    """Return the pods that depend on a row of a Subnet: those on one node for that node's policy, else all."""
    if not isinstance(item, Subnet):
        return ()
    if node := row.get("external_ids", {}).get("node"):
        return model.shared(pods_in, PORT_GROUP, node_group_name(item, Node(KubeObject(Metadata(node)))))
    return model.shared(pods_in, SWITCH, item.name)


def rewrite_advice(model: Model, item: TypedObject, missing: str = "") -> str:
    """Return the gentlest step that makes the controller write the rows of an object again.

    ``missing`` is the case of a row that does not exist. Source: Kube-OVN 1.16, by removing rows.
    """
    if missing == "external" and isinstance(item, Vpc) and (advice := _external_port_advice(model, item)):
        return advice
    if missing == "router_port":
        return _router_port_advice(model, item)
    if isinstance(item, OvnNatRule):
        return _nat_rule_advice(model, item)
    # An annotation would only create an empty router or load balancer.
    if isinstance(item, (Vpc, VpcEgressGateway)) and missing not in ("router", "balancer"):
        return resync_advice(f"{item.resource.plural}.kubeovn.io", item.namespace, item.name)
    return restart_advice(model)


def _nat_rule_advice(model: Model, rule: OvnNatRule) -> str:
    """Return the advice for a NAT rule. The deletion of an OvnSnatRule never ends while its row is missing (1.16)."""
    patch = ["--subresource=status", "--type=merge", "-p", "status: {ready: false}"]
    return tr(
        "Mark the rule as not ready, and restart kube-ovn-controller, which then writes it "
        "({interrupts_controller}): {command} && kubectl rollout restart -n {namespace} deployment "
        "kube-ovn-controller",
        command=shell_command(["kubectl", "patch", f"{rule.resource.plural}.kubeovn.io", rule.name, *patch]),
        namespace=model.cluster.namespace,
    )


def _external_port_advice(model: Model, vpc: Vpc) -> str:
    if not gateway_nodes(stable_objects(model, Node)):
        return tr("It needs a gateway node: kubectl label node NODE {label}=true", label=GATEWAY_LABEL)
    if model.flags.enable_eip_snat and vpc.name == model.flags.cluster_router:
        return tr(
            "Check ConfigMap ovn-external-gw-config. Then restart kube-ovn-controller, which writes the port "
            "from it ({interrupts_controller}): kubectl rollout restart -n {namespace} deployment "
            "kube-ovn-controller",
            namespace=model.cluster.namespace,
        )
    if vpc.status.enable_external:
        return tr(
            "Set enableExternal to false, and then to true again ({interrupts_gateway}): kubectl edit vpc "
            "{name}",
            name=vpc.name,
        )
    return ""


def _router_port_advice(model: Model, subnet: TypedObject) -> str:
    """Return the advice for the two ports between a switch and its router, which the controller creates together."""
    switch = subnet.name
    router = subnet.vpc
    command = nbctl_command(
        "--if-exists", "lsp-del", f"{switch}-{router}", "--", "--if-exists", "lrp-del", f"{router}-{switch}"
    )
    return tr(
        "Remove the other end of the link, and restart kube-ovn-controller, which writes both "
        "({interrupts_controller}): {command} && kubectl rollout restart -n {namespace} deployment "
        "kube-ovn-controller",
        command=command,
        namespace=model.cluster.namespace,
    )


def resync_advice(resource: str, namespace: str, *selection: str) -> str:
    """Return the advice to annotate some objects, for which the controller then writes the rows again."""
    options = ["-n", namespace] if namespace else []
    command = shell_command(["kubectl", "annotate", "--overwrite", *options, resource, *selection])
    return tr(
        "Make kube-ovn-controller write it again: {command}",
        command=f"{command} {RESYNC_ANNOTATION}=$(date +%s)",
    )


def restart_advice(model: Model) -> str:
    return tr(
        "Restart kube-ovn-controller, which writes it ({interrupts_controller}): kubectl rollout restart -n "
        "{namespace} deployment kube-ovn-controller",
        namespace=model.cluster.namespace,
    )
