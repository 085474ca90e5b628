"""What the explanations of tables, registers and priorities state about Kube-OVN is true.

Each sentence about Kube-OVN needs a statement that supports it. A function in ``COMPARISONS`` checks the recordings of
the real controller, and yields the statements that they show. ``FROM_SOURCE`` has those that no recording can show.

A statement is a phrase, followed by the notes that must contain it. A note is named ``STAGE`` for the field
``kube_ovn``, ``NAME.FIELD`` for another field, or by the key of a purpose. Names can have wildcards.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from fnmatch import fnmatchcase
from functools import cache

import pytest

from ko_tui.ovn.explain.priorities import ACL_OFFSET, POLICY_PURPOSES, acl_purpose, policy_purpose
from ko_tui.texts.catalog import read_texts
from tests.support.controller_rows import added, all_rows, flows, members, option_names, recorded, rows_after
from tests.support.recordings import Object, load_crds, load_recordings

Statement = tuple[str, ...]
Statements = Iterator[Statement]

ABOUT_KUBE_OVN = re.compile(
    r"(?i:kube-?ovn|kubelet|underlay|overlay|\bvpc|security group|gateway settings)|NetworkPolicy|Ovn[A-Z]|Subnet"
    r"|port_vips|port_security off|dropped from pods"
)
NUMBER_OR_NAME = re.compile(r"\S*(?:\d|_|[a-z][A-Z])\S*")

# By the file in Kube-OVN 1.16.2, unless another release is named. A package stands for a search without a result.
FROM_SOURCE: dict[str, list[Statement]] = {
    "dist/images/patches/c1d265ad*.patch in 1.11": [
        ("Only some of Kube-OVN's own builds of OVN 22.03 have this table", "ls_in_after_lb")
    ],
    "the flows of ls_in_lb in the demo, and REG_ORIG_DIP_IPV4 in tests/fixtures/explain/registers.tsv": [
        ("Kube-OVN's build of OVN 25.03 copies the Service IP", "FRAGMENT_DIP_IPV4.meaning")
    ],
    "pkg/controller/acl_sampling.go in 1.16.4": [("Only with ACL sampling (since 1.16.4)", "ls_*_sample")],
    "pkg/controller/endpoint_slice.go": [
        (
            "kube-ovn-controller and the switch's load balancers",
            "ls_in_lb.trouble",
        ),
        ("a LoadBalancer IP has one only with the prefer-local option", "ls_in_lb"),
    ],
    "pkg/controller/pod.go": [
        ("pods with the annotation snat or eip", "lr_out_snat"),
        ("29250 pods with the annotation eip, snat or north_gateway", "lr_in_policy"),
        ("egress of a pod with the annotation eip, snat or north_gateway", "policy_north_gateway"),
    ],
    "pkg/controller/qos_policy.go": [("a QoSPolicy acts in the pod of a VPC NAT gateway", "ls_*_qos*")],
    "pkg/controller/subnet.go": [
        ("compare lr-policy-list with the Subnet's gateway settings", "lr_in_policy.trouble")
    ],
    "pkg/controller/vpc_gateway_common.go in 1.17": [("VPC NAT gateway (since 1.17)", "policy_nat_gateway")],
    "pkg/daemon/gateway_linux.go": [("natOutgoing of overlay subnets is done on the node", "lr_out_snat")],
    "pkg/ovn_ic_controller/ovn_ic_controller.go": [
        ("connection to another cluster", "policy_interconnection")
    ],
    "pkg/ovs in 1.17": [
        ("Not used by Kube-OVN (OVN 26.03)", "ls_*_network_function"),
        ("Not used by Kube-OVN (OVN 26.09)", "ls_in_arp_nd_pre_lookup"),
    ],
    "pkg/ovs/ovn-nb-acl.go in 1.14.0": [
        ("the subnet's gateway is always allowed, regardless of NetworkPolicies", "acl_gateway"),
        ("neighbour discovery is always allowed, regardless of NetworkPolicies", "acl_nd"),
    ],
    "pkg/ovs/ovn-nb-logical_router_route.go": [
        ("Static routes with a bfdId: these get the option ecmp_symmetric_reply", "lr_in_ecmp_stateful*"),
        ("Static routes of a Vpc with the same prefix, each with its own bfdId", "lr_in_ip_routing_ecmp"),
    ],
    "pkg/ovs/ovn-nb-logical_switch_port.go": [
        ("The end of the path on this switch", "ls_out_apply_port_sec", "ls_out_port_sec_l2")
    ],
    "dist/images/Dockerfile.base in 1.11": [
        ("(OVN 22.03; later releases call it ls_in_check_port_sec.)", "ls_in_port_sec_l2"),
        ("(OVN 22.03)", "ls_out_port_sec_*"),
    ],
    "pkg/ovs/ovs-vsctl.go": [("in OVS, not here", "ls_*_mirror")],
}
POLICIES_FROM_SOURCE = {29190, 29200, 29210, 29250, 29500}
POLICIES_OF_1_17 = {29800, 29900}  # see own_load_balancers

COMPARISONS: list[Callable[[], list[Statement]]] = []


def comparison(check: Callable[[], Statements]) -> Callable[[], Statements]:
    """Add a function to ``COMPARISONS``."""

    @cache
    def statements() -> list[Statement]:
        return list(check())

    statements.__name__ = check.__name__
    COMPARISONS.append(statements)
    return check


def only[T](values: Iterable[T]) -> T:
    """Return the value that all of them have."""
    (value,) = set(values)
    return value


def acls(match: str, **columns: object) -> list[Object]:
    """Return the recorded ACLs with some columns, whose match has a pattern. There must be some."""
    rows = [row for row in all_rows("ACL") if columns.items() <= row.items()]
    found = [row for row in rows if re.search(match, row["match"])]
    assert found, match
    return found


def policies(match: str, *ids: str, **columns: object) -> list[Object]:
    """Return the recorded router policies with a whole match, external IDs and columns. There must be some."""
    rows = [row for row in all_rows("Logical_Router_Policy") if columns.items() <= row.items()]
    found = [
        row for row in rows if re.fullmatch(match, row["match"]) and row["external_ids"].keys() >= {*ids}
    ]
    assert found, match
    return found


def priority(rows: Iterable[Object]) -> int:
    return int(only(row["priority"] for row in rows))


def is_after_lb(rows: Iterable[Object]) -> bool:
    return only("apply-after-lb" in row["options"] for row in rows)


def has_new_router_port(case: str) -> bool:
    return bool(added(case, "Logical_Router", "ports"))


@comparison
def unused_tables() -> Statements:
    assert not all_rows("QoS")
    assert not recorded("pod-rate-limit").nb_added
    yield "Not used by Kube-OVN. Pod bandwidth limits are set in OVS", "ls_*_qos*"
    assert not all_rows("Mirror")
    yield "Kube-OVN mirrors", "ls_*_mirror"
    assert not all_rows("DNS")
    yield "Not used: pods query CoreDNS", "ls_in_dns_lookup"
    yield "Not used", "ls_in_dns_response"
    assert not all_rows("DHCP_Relay")
    yield "Not used", "lr_in_dhcp_relay_*"
    assert {port.get("type", "") for port in all_rows("Logical_Switch_Port")} == {
        "",
        "router",
        "localnet",
        "virtual",
    }
    yield "Not used", "ls_in_external_port"
    assert "gateway_mtu" not in option_names(all_rows("Logical_Router_Port"))
    yield "Not used by Kube-OVN: it does not set gateway_mtu", "lr_in_chk_pkt_len", "lr_in_larger_pkts"


@comparison
def port_security() -> Statements:
    recording = recorded("pod-port-vips")
    annotated = {
        f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
        for pod in recording.after.of_kind("Pod")
        if pod["metadata"].get("annotations", {}).get("ovn.kubernetes.io/port_security") == "true"
    }
    ports = rows_after(recording.case, "Logical_Switch_Port")
    assert {port["external_ids"]["pod"] for port in ports if "port_security" in port} == annotated
    yield "Only pods with the annotation port_security are checked", "ls_in_check_port_sec"
    yield "pod's port_security", "ls_in_apply_port_sec", "ls_out_check_port_sec"
    yield "when port security is on", "ls_in_port_sec_*", "ls_out_port_sec_ip"
    (port,) = added(recording.case, "Logical_Switch_Port")
    vips = recording.manifests[0]["metadata"]["annotations"]["ovn.kubernetes.io/port_vips"].split(",")
    assert port["port_security"] == [" ".join([*port["addresses"], *vips])]
    yield "their own MAC and IPs, and the addresses in port_vips", "ls_in_check_port_sec"
    yield "port_vips", "ls_*_check_port_sec.trouble", "ls_*_port_sec_ip.trouble"
    assert "port_security" not in only_row(added("pod-port-security-off", "Logical_Switch_Port"))
    yield "turn port_security off", "ls_in_check_port_sec.trouble"


def only_row(rows: list[Object]) -> Object:
    (row,) = rows
    return row


@comparison
def switching() -> Statements:
    ports = rows_after("pod-new-layer2-forward", "Logical_Switch_Port")
    unknown = {port.get("type") or port["name"] for port in ports if "unknown" in members(port, "addresses")}
    assert unknown == {"localnet", "new.shop"}
    assert "localnet_learn_fdb" not in option_names(all_rows("Logical_Switch_Port"))
    assert flows("ls_in_lookup_fdb", "localnet.")
    assert not flows("ls_in_put_fdb")
    yield "Only for pods with layer2_forward", "ls_in_*_fdb"
    yield "The localnet port of an underlay subnet does not learn MACs", "ls_in_*_fdb"
    assert {flow["actions"] for flow in flows("ls_in_l2_unknown")} == {
        "drop;",
        'outport = "_MC_unknown"; output;',
    }
    yield "Underlay subnets send such packets to the physical network", "ls_in_l2_unknown"
    yield "Overlay subnets drop them, unless a pod has layer2_forward", "ls_in_l2_unknown"
    assert all(
        flows("ls_in_l2_lkup", f'"{port}"') for port in ("a2.tenant-a", "join-ovn-cluster", "_MC_flood_l2")
    )
    yield "One flow per pod MAC, one for the gateway (the router port), groups for broadcast", "ls_in_l2_lkup"
    assert all(flows("ls_in_arp_rsp", f"arp.tpa == {address} ") for address in ("10.16.0.4", "10.16.0.1"))
    assert not flows("ls_in_arp_rsp", "arp.tpa == 192.168.100.1 ")
    yield "the IPs of pods, and for the gateway if the subnet has a router port", "ls_in_arp_rsp"
    yield (
        "In an underlay subnet without logicalGateway, the physical gateway replies",
        "ls_in_arp_rsp.trouble",
    )


@comparison
def subnets() -> Statements:
    state = recorded("subnet-dhcp").after
    for kind, table in (("Subnet", "Logical_Switch"), ("Vpc", "Logical_Router")):
        objects = [
            item for item in state.of_kind(kind) if item["spec"].get("provider", "ovn").endswith("ovn")
        ]
        names = {item["metadata"]["name"] for item in objects}
        assert {row["name"] for row in rows_after("subnet-dhcp", table)} == names
        yield f"Kube-OVN creates one for each {kind}", f"{table.lower().replace('_', ' ')}.meaning"
    assert "localnet" in {port.get("type") for port in added("underlay-new", "Logical_Switch_Port")}
    assert "localnet.external" in {port["name"] for port in all_rows("Logical_Switch_Port")}
    yield "Underlay subnets and external gateways use it", "localnet.meaning"
    assert added("subnet-dhcp", "DHCP_Options")
    assert not rows_after("subnet-dhcp-off", "DHCP_Options")
    yield "Subnets with enableDHCP", "ls_in_dhcp_*"
    assert "ipv6_ra_configs" in only_row(added("vm-subnet-ipv6-ra", "Logical_Router_Port"))
    yield "Subnets with enableIPv6RA", "lr_in_nd_ra_*"


@comparison
def services() -> Statements:
    switches = rows_after("subnet-lb-off", "Logical_Switch")
    balanced = {switch["name"] for switch in switches if "load_balancer" in switch}
    specs = {
        item["metadata"]["name"]: item["spec"] for item in recorded("subnet-lb-off").after.of_kind("Subnet")
    }
    assert balanced == {switch["name"] for switch in switches if specs[switch["name"]].get("enableLb")}
    assert "join" not in balanced
    yield "Each subnet with enableLb has the load balancers of its VPC; join has none", "ls_in_pre_lb"
    yield "the pods of a subnet with enableLb", "ls_out_pre_lb"
    option = only(name for name in option_names(all_rows("NB_Global")) if "ct_skip" in name)
    assert [
        flow["actions"] for flow in flows("ls_in_pre_lb", f"ip4.dst == {specs['under-net']['cidrBlock']}")
    ] == ["next;"]
    yield f"With {option}, Kube-OVN's patched OVN skips traffic within an underlay subnet", "ls_in_pre_lb"
    assert len(flows("ls_in_pre_stateful", "reg2[0..15] =")) == len(flows("ls_in_lb", "ct.new")) > 0
    yield "One flow per Service IP and port", "ls_in_pre_stateful"
    assert added("slr-created", "Load_Balancer", "vips") == [{"10.50.0.250:80": ["10.50.0.2:8080"]}]
    name = only(flat[1] for flat in recorded("svc-new-unready-pod").nb_added)
    yield f"per port of a ClusterIP or SwitchLBRule VIP, from load balancers such as {name}", "ls_in_lb"
    assert not recorded("svc-external-ips").nb_added
    assert all(all(row.get("vips", {}).values()) for row in all_rows("Load_Balancer"))
    yield "Up to 1.16, there is none for externalIPs, or for a Service without ready endpoints", "ls_in_lb"
    name = only(flat[1] for flat in recorded("svc-affinity").nb_added)
    assert "affinity_timeout" in option_names(row for row in all_rows("Load_Balancer") if row["name"] == name)
    yield "Services with sessionAffinity ClientIP", "ls_in_lb_aff_*"
    assert flows("ls_in_nat_hairpin", "ct_snat_to_vip")
    yield "its own Service", "ls_in_*hairpin"
    assert flows("ls_in_stateful", "ct_commit")
    yield "Commits the connections of ACLs and Services", "ls_in_stateful"
    assert flows("ls_in_acl_hint", "ct.new")
    yield "Active on a switch with stateful ACLs or load balancers", "ls_in_acl_hint"


@comparison
def network_policies() -> Statements:
    for direction, port, stage in (
        ("from-lport", "in", "ls_in_acl_after_lb_eval"),
        ("to-lport", "out", "ls_out_acl_eval"),
    ):
        allows = acls(rf"^{port}port == .*gress\.allow\.", direction=direction, action="allow-related")
        drops = acls(rf"^{port}port == @(?!ovn\.sg\.)\S+ && ip$", direction=direction, action="drop")
        nodes = acls(r"== \$node\.", direction=direction)
        assert is_after_lb([*allows, *drops, *nodes]) == (port == "in")
        assert (acl_purpose(priority(allows)), acl_purpose(priority(drops))) == (
            "acl_np_allow",
            "acl_np_drop",
        )
        assert acl_purpose(priority(nodes)) == "acl_node_allow"
        allow, drop, node = (priority(rows) + ACL_OFFSET for rows in (allows, drops, nodes))
        assert {allow, drop, node} <= {flow["priority"] for flow in flows(stage)}
        title = "Egress" if port == "in" else "Ingress"
        rules = f"{title} rules of NetworkPolicy (flow priority {allow} allow, {drop} default drop"
        yield f"{rules}, tier {only(row['tier'] for row in allows)})", stage
        yield f"node access ({node})", stage
    yield f"{rules}), node access ({node})", "ls_out_acl"
    yield f"Kubelet probes are allowed at flow priority {node}", "ls_out_acl.trouble"
    yield (
        f"The ACL's own priority is {node - priority(nodes)} lower",
        "ls_in_acl",
        "ls_out_acl",
        "ls_in_acl_eval",
        "ls_out_acl_eval",
    )
    yield "NetworkPolicy: allowed traffic", "acl_np_allow"
    yield "NetworkPolicy: default drop", "acl_np_drop"
    yield "between nodes and pods is allowed, regardless of NetworkPolicies", "acl_node_allow"
    yield "NetworkPolicy egress rules apply after load balancing", "ls_in_acl", "ls_in_acl_eval"
    yield "Egress NetworkPolicy ACLs use the option apply-after-lb", "ls_in_acl_after_lb"
    yield "They use apply-after-lb", "ls_in_acl_after_lb_eval"
    yield "Where an egress NetworkPolicy drop takes effect", "ls_in_acl_after_lb_action"
    yield "Where an ingress NetworkPolicy or security group drop takes effect", "ls_out_acl_action"
    yield (
        "An egress NetworkPolicy drops all traffic that it does not allow",
        "ls_in_acl_after_lb.trouble",
        "ls_in_acl_after_lb_eval.trouble",
    )
    yield "the sender's ACLs: the egress rules of a NetworkPolicy", "ingress.meaning"
    yield "the receiver's ACLs: the ingress rules of a NetworkPolicy", "egress.meaning"
    yield "Most NetworkPolicy drops", "ls_out_acl.trouble", "ls_out_acl_eval.trouble"
    yield "for the pods that a policy or security group selects", "port group.meaning"
    yield "for the peers of a policy rule", "address set.meaning"


@comparison
def tiers() -> Statements:
    admin, baseline = (
        only(row["tier"] for row in added(case, "Port_Group", "acls"))
        for case in ("anp-deny", "banp-egress-networks")
    )
    stages = "ls_in_acl_after_lb_eval", "ls_out_acl_eval"
    assert is_after_lb(acls(r"^inport == @(?!ovn\.sg\.)", direction="from-lport"))
    yield f"AdminNetworkPolicy (tier {admin}), baseline policy (tier {baseline})", *stages
    usual = only(row["tier"] for row in acls(r"gress\.allow\."))
    assert {row["tier"] for row in acls(r"@ovn\.sg\.")} == {usual, baseline}
    recording = recorded("sg-new-in-tier1")
    rules = [
        row
        for row in added(recording.case, "Port_Group", "acls")
        if acl_purpose(row["priority"]) == "acl_sg_rule"
    ]
    yield (
        f"{admin}: AdminNetworkPolicy. {usual}: NetworkPolicy and security groups. "
        f"{only(row['tier'] for row in rules)}: baseline policy, "
        f"and security groups with tier {recording.manifests[0]['spec']['tier']}",
        "REG_ACL_TIER.meaning",
    )


@comparison
def security_groups() -> Statements:
    assert not is_after_lb(acls(r"@ovn\.sg\.", direction="from-lport"))
    drop = priority(acls(r"@ovn\.sg\.kubeovn_deny_all"))
    assert acl_purpose(drop) == "acl_sg_deny_all"
    yield "security group: default drop", "acl_sg_deny_all"
    yield (
        f"Egress rules of security groups (flow priority {drop + ACL_OFFSET} default drop)",
        "ls_in_acl",
        "ls_in_acl_eval",
    )
    yield (
        "A security group drops all traffic that it does not allow",
        "ls_in_acl.trouble",
        "ls_in_acl_eval.trouble",
    )
    yield "Where the egress drop of a security group takes effect", "ls_in_acl_action"
    yield "The rule itself is in the evaluation stage", "ls_in_acl_action"
    base = [
        row
        for text in ("arp", "icmp6.type", "udp.src == 6[78]", "ip.proto == 112")
        for row in acls(rf"@ovn\.sg\.\S+ && {text}")
    ]
    assert acl_purpose(priority(base)) == "acl_sg_base"
    yield "security group: ARP, neighbour discovery, DHCP and VRRP", "acl_sg_base"
    removed = [flat[3] for flat in recorded("sg-same-group-off").nb_removed if flat[2] == "acls"]
    assert acl_purpose(priority(removed)) == "acl_sg_same_group"
    yield "security group: allowSameGroupTraffic", "acl_sg_same_group"
    assert {acl_purpose(row["priority"]) for row in acls(r"@ovn\.sg\..* <= ")} == {"acl_sg_rule"}
    yield "security group rule", "acl_sg_rule"


@comparison
def subnet_acls() -> Statements:
    own = [row for row in all_rows("ACL") if "subnet" in row["external_ids"]]
    assert not is_after_lb(row for row in own if row["direction"] == "from-lport")
    yield "the from-lport ACLs of a Subnet", "ls_in_acl", "ls_in_acl_eval"
    yield "creates ACLs for policies, security groups and subnets", "acl.meaning"
    drops = acls("^ip$", action="drop")
    assert (only(row["direction"] for row in drops), acl_purpose(priority(drops))) == (
        "to-lport",
        "acl_private_subnet",
    )
    yield (
        f"security groups, private subnets ({priority(drops) + ACL_OFFSET})",
        "ls_out_acl",
        "ls_out_acl_eval",
    )
    yield "private subnet: default drop", "acl_private_subnet"
    within = r"^ip4\.src == (\S+) && ip4\.dst == \1$"
    assert acl_purpose(priority(acls(within, action="allow-related"))) == "acl_subnet_allow"
    yield "private subnet: allowed sources", "acl_subnet_allow"
    yield (
        "allow-related ACLs. NetworkPolicies, security groups and private subnets have those",
        "ls_*_pre_acl",
    )
    assert acl_purpose(priority(acls(within, action="allow"))) == "acl_east_west"
    yield "between pods of a subnet is allowed", "acl_east_west"


@comparison
def routes() -> Statements:
    assert all(map(has_new_router_port, ("vm-subnet-ipv6-ra", "vpc-peering")))
    assert flows("lr_in_admission", '"ten-a-external"')
    yield "a router port for each overlay subnet, peering and external subnet", "lr_in_admission"
    yield "to the destination's subnet, to join or to an external network", "lr_out_delivery"
    assert all(map(has_new_router_port, ("underlay-new-logical-gateway", "underlay-u2o")))
    assert not has_new_router_port("underlay-new")
    yield "Other underlay subnets have one only with logicalGateway or u2oInterconnection", "lr_in_admission"
    assert only_row(added("subnet-route-table", "Logical_Router_Port"))["options"] == {"route_table": "rt1"}
    assert not added("vpc-static-table", "Logical_Router_Port")
    yield "0, unless the Subnet has a routeTable", "lr_in_ip_routing_pre"
    default = only(flow["priority"] for flow in flows("lr_in_ip_routing", "ip4.dst == 0.0.0.0/0"))
    assert flows("lr_in_ip_routing", "reg0 = 100.64.0.1;")
    yield "in the default VPC 0.0.0.0/0 through the join network", "lr_in_ip_routing"
    sources = flows("lr_in_ip_routing", "ip4.src == 10.60.0.0/24")
    assert only(flow["priority"] for flow in sources) < default
    yield "ranks the source route of a subnet below the default route", "lr_in_ip_routing"
    assert "reg0 = 10.60.0.1;" in sources[0]["actions"]
    yield (
        "In a custom VPC without a default route, the subnet's source route matches",
        "lr_in_ip_routing.trouble",
    )
    assert len(recorded("vpc-static-two-hops").manifests[0]["spec"]["staticRoutes"]) == 2
    assert len(added("vpc-static-two-hops", "Logical_Router", "static_routes")) == 1
    yield "Without BFD, only one next hop is kept", "lr_in_ip_routing_ecmp"
    assert all(flows("lr_in_arp_resolve", f"reg0 == {address} ") for address in ("10.16.0.4", "100.64.0.2"))
    yield "per pod address, and per node address on the join network", "lr_in_arp_resolve"
    assert not flows("lr_in_arp_resolve", "reg0 == 203.0.113.1 ")
    yield "for external gateways and underlay networks; pods are known beforehand", "lr_in_learn_neighbor"
    yield "to an outside gateway", "lr_in_arp_request"
    yield "Check the physical gateway, VLAN and security of the underlay", "lr_in_arp_request.trouble"


@comparison
def router_policies() -> Statements:
    source, destination, u2o = r"ip4\.src == \S+", r"ip4\.dst == \S+", "isU2ORoutePolicy"
    underlay = policies(destination, u2o) + policies(f"{source} && {destination}", "isU2ONoLBRoutePolicy")
    plain = [row for row in policies(destination, "subnet", action="allow") if u2o not in row["external_ids"]]
    own_gateway = added("underlay-u2o-overlay-only", "Logical_Router", "policies")
    found = {
        "policy_subnet": (plain, "keeps its route"),
        "policy_node": (policies(destination, "node"), "traffic to a node goes through the join network"),
        "policy_gateway": (policies(source, "subnet", "node"), "egress through the"),
        "policy_u2o": (underlay, "traffic to an underlay subnet with u2oInterconnection"),
        "policy_u2o_same_subnet": (
            policies(r"ip4\.src == (\S+) && ip4\.dst == \1", u2o, action="allow"),
            "within an underlay subnet",
        ),
        "policy_u2o_physical": (
            [row for row in own_gateway if re.fullmatch(source, row["match"])],
            "to the physical gateway",
        ),
    }
    for purpose, (rows, phrase) in found.items():
        assert POLICY_PURPOSES[priority(rows)] == purpose
        yield phrase, purpose
    gateways = policies(".*", "vpc-egress-gateway")
    assert only(POLICY_PURPOSES[row["priority"]] for row in gateways) == "policy_egress_gateway"
    yield "VPC egress gateway", "policy_egress_gateway"
    assert (
        POLICY_PURPOSES.keys() - {row["priority"] for row in policies(".*")}
        == POLICIES_FROM_SOURCE | POLICIES_OF_1_17
    )
    to_subnet, to_node, egress, to_underlay = (priority(rows) for rows, _ in list(found.values())[:4])
    yield f"{to_subnet} traffic to subnets keeps its route; {to_node} traffic to a node", "lr_in_policy"
    yield f"{to_underlay} traffic to an underlay subnet with u2oInterconnection", "lr_in_policy"
    yield f"{egress} pod egress through the gateway node", "lr_in_policy"
    assert len(only_row(added("subnet-gw-ecmp", "Logical_Router", "policies"))["nexthops"]) == 2
    assert any(len(members(row, "nexthops")) == 2 for row in gateways)
    yield (
        "Centralized subnets with enableEcmp and several gateway nodes, and egress gateways",
        "lr_in_policy_ecmp",
    )


@comparison
def nat() -> Statements:
    snat, fip = (only_row(added(case, "Logical_Router", "nat"))["type"] for case in ("snat", "fip"))
    assert snat == "snat"
    assert all(flows(stage, "ct_snat") for stage in ("lr_in_unsnat", "lr_out_snat"))
    yield "on a gateway port (OvnEip, OvnSnatRule, OvnFip)", "lr_in_unsnat"
    yield "OvnSnatRule, OvnFip", "lr_out_snat"
    assert added("dnat", "Logical_Router", "load_balancer")
    assert all(flows(stage, "ct_dnat") for stage in ("lr_in_defrag", "lr_in_dnat", "lr_out_undnat"))
    yield f"OvnFip ({fip}), OvnDnatRule", "lr_in_dnat"
    yield "Used by OvnFip, OvnDnatRule", "lr_out_undnat"
    yield "OvnDnatRule, and", "lr_in_defrag"
    assert not recorded("fip-missing-ip").nb_added
    yield "check that its OvnFip is ready", "lr_in_dnat.trouble"
    assert all(map(flows, ("lr_out_post_undnat", "lr_out_post_snat")))
    yield "Routers with NAT.", "lr_out_post_undnat", "lr_out_post_snat"
    assert flows("lr_in_gw_redirect", "cr-ten-a-external")
    yield "The port of a VPC on an external subnet", "lr_in_gw_redirect"
    assert flows("lr_out_egr_loop", "ip4.dst == 203.0.113.21 ")
    yield "an EIP of its own VPC", "lr_out_egr_loop"
    assert all(flows("lr_in_ip_input", f"arp.tpa == {address}") for address in ("10.16.0.1", "203.0.113.21"))
    yield "The gateway IP of each subnet, the NAT addresses on gateway ports", "lr_in_ip_input"


@comparison
def router_load_balancers() -> Statements:
    since = next(each for each in ("1.16.2", "1.17.6") if "RouterLBRule" in str(load_crds(each)))
    cases = {recording.case: recording for recording in load_recordings(since, "router-lb-rules")}
    assert ("Logical_Router", "load_balancer") in {(flat[0], flat[2]) for flat in cases["rlr-new"].nb_added}
    yield f"RouterLBRule (since {since.rpartition('.')[0]})", "lr_in_defrag", "lr_in_dnat"
    assert cases["rlr-endpoints"].manifests[-1]["spec"]["sessionAffinity"] == "ClientIP"
    assert "affinity_timeout" in str(cases["rlr-endpoints"].nb_added)
    yield f"RouterLBRule with sessionAffinity (since {since.rpartition('.')[0]})", "lr_in_lb_aff_*"


@comparison
def own_load_balancers() -> Statements:
    cases = {recording.case: recording.nb_added for recording in load_recordings("1.17.6", "node-ports")}

    def new(case: str, column: str) -> list[Object]:
        return [flat[3] for flat in cases[case] if flat[2] == column]

    assert {"198.51.100.7:80", "172.18.0.2:30080"} < {
        vip for each in new("load-balancer-address", "vips") for vip in each
    }
    assert all(name.startswith("service:shop/new:") for name in new("node-port", "load_balancer"))
    yield (
        "Since 1.17, each Service has its own load balancers, also for its LoadBalancer IP and NodePorts",
        "ls_in_lb",
    )
    assert new("node-port-no-endpoints", "vips") == [{"10.96.1.5:80": []}]
    assert all(row["options"]["reject"] == "true" for row in new("node-port-no-endpoints", ""))
    yield "one without endpoints rejects connections", "ls_in_lb"
    assert {acl_purpose(row["priority"]) for row in new("node-port", "acls")} == {"acl_node_port_guard"}
    yield "OVN does not balance NodePorts for clients on the physical network", "acl_node_port_guard"
    for case, action, purpose in (
        ("node-port-new-subnet", "drop", "policy_unused_service"),
        ("central-subnet-without-lb", "reroute", "policy_service_proxy"),
    ):
        rows = [row for row in new(case, "policies") if "10.96.0.0/12" in row["match"]]
        assert {(row["action"], policy_purpose(row["priority"], row["match"])) for row in rows} == {
            (action, purpose)
        }
    drop = only(number for number, purpose in POLICY_PURPOSES.items() if purpose == "policy_unused_service")
    yield f"{drop} untranslated traffic to a cluster IP is dropped (since 1.17)", "lr_in_policy"
    yield "traffic to a cluster IP and port that no load balancer has is dropped", "policy_unused_service"
    yield "traffic to Services goes to kube-proxy on the pod's own node", "policy_service_proxy"


@cache
def notes() -> dict[str, str]:
    """Return the texts that are about Kube-OVN, or have a sentence about it, by their names."""
    found = dict(read_texts("ovn/purposes"))
    for file in (
        "stages",
        "registers",
        "fields",
        "actions",
        "concepts",
        "oftables",
        "outcomes",
        "assumptions",
    ):
        for name, entry in read_texts(f"ovn/{file}").items():
            for field, text in entry.items() if isinstance(entry, dict) else [("text", entry)]:
                if field == "kube_ovn" or ABOUT_KUBE_OVN.search(text):
                    found[f"{name}.{field}".removesuffix(".kube_ovn")] = text
    return found


def named(pattern: str) -> list[str]:
    return [name for name in notes() if fnmatchcase(name, pattern) and ("." in name) == ("." in pattern)]


def unmet(statements: Iterable[Statement]) -> list[tuple[str, str]]:
    """Return the notes that lack the phrase of a statement, each with that phrase."""
    return [
        (name, phrase)
        for phrase, *patterns in statements
        for pattern in patterns
        for name in named(pattern) or [pattern]
        if phrase not in notes().get(name, "")
    ]


def unsupported(name: str, phrases: Iterable[str]) -> Iterator[str]:
    """Yield the sentences of a note without any of the phrases, or with a number or name outside of them."""
    text = rest = notes()[name]
    for phrase in phrases:
        for match in re.finditer(re.escape(phrase), text):
            rest = rest[: match.start()] + "#" * len(phrase) + rest[match.end() :]
    for sentence in re.finditer(r"\S.*?(?:\.\)?(?= |$)|$)", text):
        left = rest[sentence.start() : sentence.end()]
        is_note = "." not in name or ABOUT_KUBE_OVN.search(sentence[0])
        if is_note and ("#" not in left or NUMBER_OR_NAME.search(left)):
            yield sentence[0]


@pytest.mark.parametrize("statements", COMPARISONS)
def test_the_notes_state_what_the_recordings_show(statements: Callable[[], list[Statement]]) -> None:
    assert unmet(statements()) == []


def test_the_notes_state_what_was_read_in_the_source() -> None:
    assert unmet(each for statements in FROM_SOURCE.values() for each in statements) == []


def test_each_sentence_is_compared_or_has_its_source() -> None:
    phrases: dict[str, list[str]] = {name: [] for name in notes()}
    for statements in (*FROM_SOURCE.values(), *(each() for each in COMPARISONS)):
        for phrase, *patterns in statements:
            for name in (name for pattern in patterns for name in named(pattern)):
                phrases[name].append(phrase)
    assert [(name, sentence) for name in notes() for sentence in unsupported(name, phrases[name])] == []
