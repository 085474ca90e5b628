"""Faults of routes, gateways, BFD and BGP."""

from functools import partial

from ko_tui.backend.network.gateways import bfd, bgp, learned_routes, nat, routes, subnet_gateways, vips
from ko_tui.backend.network.objects.addresses import UnownedAddress
from ko_tui.backend.network.objects.readiness import NatUnready
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES
from tests.support.problem_examples import Example, patched
from tests.support.startup_records import RECORDS

NODE = "kube-ovn-worker2"
_OUT = "default/server 8.8.8.8 tcp 443"
_MATCH = (
    "ip4.src == $ovn.default.kube.ovn.worker_ip4"  # of the policy for the pods on the node of default/server
)
_ROUTED = "default/server default/dhcp-pod tcp 8080"
_HOP = "10.0.2.2"


def reroute(cluster: ChangedCluster, hop: str, subnet: str = "join") -> None:
    """Give the policy another next hop, and its flow too."""
    (policy,) = cluster.database.find("Logical_Router_Policy", ("_uuid",), [f'match="{_MATCH}"'])
    cluster.set("Logical_Router_Policy", policy["_uuid"], nexthops=hop)
    rest = cluster.south_row("Logical_Flow", f'match="{_MATCH}"')["actions"].partition(";")[2]
    cluster.set_south(
        "Logical_Flow", f'match="{_MATCH}"', actions=f"reg0 = {hop};{rest.replace('join', subnet)}"
    )


def add_source_route(cluster: ChangedCluster, hop: str, prefix: str = "10.16.0.0/16") -> None:
    """Add a route to the default router, without a flow."""
    route = {"ip_prefix": prefix, "nexthop": hop, "policy": "src-ip"}
    cluster.insert("Logical_Router_Static_Route", route, ("Logical_Router", "ovn-cluster", "static_routes"))


def skip_node_policy(cluster: ChangedCluster) -> None:
    """Let the static routes decide for default/server, as a policy with the action allow does."""
    cluster.set_south("Logical_Flow", f'match="{_MATCH}"', actions="reg8[0..15] = 0; next;")


def _route_to_detached_subnet(cluster: ChangedCluster) -> None:
    cluster.patch_object("Vpc", "ovn-cluster", spec={"enableExternal": True})
    skip_node_policy(cluster)
    add_source_route(cluster, "192.168.100.1")


def _add_nat_gateway(cluster: ChangedCluster, *, is_ready: bool) -> None:
    """Make default/web-1 the NAT gateway of default/server, with an SNAT object but without its rule."""
    reroute(cluster, "10.16.0.13", "ovn-default")
    labels = {"ovn.kubernetes.io/vpc-nat-gw": "true", "app": "vpc-nat-gw-gw1"}
    patched("Pod", "default/web-1", metadata={"labels": labels}, status={"containerStatuses": []})(cluster)
    status = {"ready": True, "ip": "203.0.113.32", "v4ip": "203.0.113.32", "natGwDp": "gw1"}
    cluster.add_object("VpcNatGateway", {"metadata": {"name": "gw1"}})
    cluster.add_object(
        "IptablesEIP", {"metadata": {"name": "eip"}, "spec": {"natGwDp": "gw1"}, "status": status}
    )
    rule = {"spec": {"eip": "eip", "internalCIDR": "10.16.0.0/16"}, "status": status | {"ready": is_ready}}
    cluster.add_object("IptablesSnatRule", {"metadata": {"name": "out"}, **rule})
    for pattern, name in (
        ("^ip addr show$", "addresses"),
        ("^ip -4 route show table all", "route-4"),
        ("^ip -4 rule", "rule-4"),
        ("^ip -4 netconf", "netconf-4"),
        ("^iptables", "rules"),
    ):
        cluster.edit_output(NODE, pattern, partial(_recorded, f"gateways/{name}"))


def _recorded(name: str, saved: str) -> str:
    return saved or (FIXTURES / f"{name}.txt").read_text()


def _empty_router(cluster: ChangedCluster) -> None:
    cluster.set("Logical_Router", "ovn-cluster", policies=["set", []])
    for pod in cluster.session.app_pods("kube-ovn-controller"):  # a release whose rows are not compared
        cluster.patch_object(
            "Pod",
            pod.key,
            spec={"containers": [{"name": "kube-ovn-controller", "image": "kube-ovn:v1.13.0"}]},
        )


def _allow_vip(cluster: ChangedCluster) -> None:
    cluster.set(
        "Logical_Switch_Port", "web-1.default", port_security="62:8a:8b:92:34:3a 10.16.0.13 10.16.0.200"
    )


def add_bfd_session(
    cluster: ChangedCluster,
    status: str,
    hop: str = _HOP,
    networks: str = "10.0.2.1/24",
    flows: str = "stale-23.03",
) -> None:
    """Add a gateway router's port with a BFD session."""
    chassis = ["uuid", cluster.south_row("Chassis", f"hostname={NODE}")["_uuid"]]
    mac = f"02:00:00:00:00:01 {networks}"
    router = cluster.south_row("Port_Binding", "logical_port=ovn-cluster-join")["datapath"]
    port = {"logical_port": "gw-net", "datapath": ["uuid", router], "tunnel_key": 999}
    cluster.insert_south("Port_Binding", **port, type="l3gateway", mac=mac, chassis=chassis)
    cluster.insert_south("BFD", logical_port="gw-net", dst_ip=hop, status=status, min_rx=1000, detect_mult=5)
    cluster.edit_output(NODE, "tp_dst=3784", lambda _: RECORDS[f"bfd-{flows}"])


def add_speaker(
    cluster: ChangedCluster, output: str = "lost", namespace: str = "kube-system", *, is_ready: bool = True
) -> None:
    """Add a BGP speaker with an output of gobgp 3.10; without one, the command is not saved."""
    container = {"name": "kube-ovn-speaker" if is_ready else "vpc-nat-gw-speaker", "ready": is_ready}
    pod = {
        "metadata": {"name": "speaker", "namespace": namespace},
        "spec": {"nodeName": NODE, "hostNetwork": True, "containers": [container]},
        "status": {"phase": "Running", "containerStatuses": [container]},
    }
    cluster.add_object("Pod", pod)
    if output:
        cluster.edit_output(NODE, "gobgp", partial(_recorded, f"bgp/{output}"))


def _remove_gateway_nodes(cluster: ChangedCluster) -> None:
    cluster.set_south("Port_Binding", "logical_port=cr-ovn-cluster-external", logical_port="other")
    for flow in cluster.session.database("sb").table("Logical_Flow").containing("cr-ovn-cluster-external"):
        cluster.set_south("Logical_Flow", f"_uuid={flow['_uuid']}", match="0")


def learn_route(cluster: ChangedCluster, prefix: str, origin: str = "connected") -> None:
    """Add a port of another zone, and a route from it without a flow."""
    switch = ["uuid", cluster.south_row("Port_Binding", "logical_port=join-ovn-cluster")["datapath"]]
    cluster.insert_south(
        "Port_Binding", logical_port="ts-az2", type="remote", datapath=switch, tunnel_key=999
    )
    route = {
        "ip_prefix": prefix,
        "nexthop": "100.64.0.99",
        "options": ["map", [["origin", origin]]],
        "external_ids": ["map", [["ic-learned-route", "1"]]],
    }
    cluster.insert("Logical_Router_Static_Route", route, ("Logical_Router", "ovn-cluster", "static_routes"))


def _learn_longer_prefix(cluster: ChangedCluster) -> None:
    learn_route(cluster, "10.17.0.1/24")
    for flow in cluster.session.database("sb").table("Logical_Flow").containing("ip4.dst == 10.17.0.0/16"):
        if "ip.ttl--" in flow["actions"]:
            cluster.set_south("Logical_Flow", f"_uuid={flow['_uuid']}", match="ip4.dst == 10.17.0.0/24")


def route_to(cluster: ChangedCluster, hop: str) -> None:
    """Give the default VPC a static route, in its spec and in the northbound database."""
    patched("Vpc", "ovn-cluster", spec={"staticRoutes": [{"cidr": "192.0.2.0/24", "nextHopIP": hop}]})(
        cluster
    )
    route = {"ip_prefix": "192.0.2.0/24", "nexthop": hop, "policy": "dst-ip"}
    cluster.insert("Logical_Router_Static_Route", route, ("Logical_Router", "ovn-cluster", "static_routes"))


EXAMPLES = [
    Example(learned_routes.LearnedLocal, "ovn-cluster", partial(learn_route, prefix="10.17.0.1/16"), _ROUTED),
    Example(learned_routes.Diverted, "ovn-cluster", _learn_longer_prefix, _ROUTED),
    Example(
        routes.NatWithoutGateway,
        "ovn-cluster",
        _remove_gateway_nodes,
        "default/dhcp-pod 8.8.8.8 tcp 443",
        "default/dhcp-pod",
    ),
    Example(
        subnet_gateways.NoGatewayNode,
        "ovn-default",
        patched("Subnet", "ovn-default", spec={"gatewayType": "centralized", "gatewayNode": "gone"}),
        _OUT,
        "default/server",
    ),
    Example(vips.UnroutedVip, "ovn-default", _allow_vip),
    Example(routes.DeadRoute, "ovn-cluster", partial(reroute, hop="10.99.0.1")),
    Example(routes.NoExternalPort, "ovn-cluster", _route_to_detached_subnet, _OUT),
    Example(routes.OwnHop, "ovn-cluster", partial(reroute, hop="100.64.0.1"), _OUT),
    Example(UnownedAddress, "ovn-cluster", partial(route_to, hop="10.16.0.99")),
    Example(routes.EmptyRouter, "ovn-cluster", _empty_router),
    Example(nat.RulesNotApplied, "gw1", partial(_add_nat_gateway, is_ready=True), _OUT),
    Example(NatUnready, "out", partial(_add_nat_gateway, is_ready=False), _OUT),
    Example(bfd.BfdDown, _HOP, partial(add_bfd_session, status="down")),
    Example(bfd.BfdUnused, _HOP, partial(add_bfd_session, status="admin_down")),
    Example(bfd.BfdStale, _HOP, partial(add_bfd_session, status="up")),
    Example(bgp.NoBgpSession, "speaker", add_speaker),
    Example(bgp.SpeakerStopped, "speaker", partial(add_speaker, is_ready=False)),
]
