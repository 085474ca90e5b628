"""Read the effects of fields that the writers do not give. Readers raise KoError; None means no answer."""

import re
from collections.abc import Callable, Mapping, Sequence
from itertools import product

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_port, nics_of_pod, node_endpoint
from ko_tui.backend.access.kinds.attachments import OBJECT_NAME
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.ips import IPPool
from ko_tui.backend.access.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.manifests import applied_manifest
from ko_tui.backend.model.facts.pods import pod_links, uses_host_kernel
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.facts.routes import Link
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.links import referrers
from ko_tui.backend.model.unread import SkippedError, UnreadError, read_if_available, read_or
from ko_tui.backend.network.gateways.pods import running_gateway_pods
from ko_tui.backend.network.gateways.routes import DeadRoute, LogicalRouter
from ko_tui.backend.network.gateways.stack import GatewayStack
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.peers import Pods
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.network.policies.rows import why_ignored
from ko_tui.backend.network.policies.workloads import Workloads, pod_nics
from ko_tui.backend.network.ports.pod_rows import SWITCH_OF_PORT
from ko_tui.backend.network.settings.fields import (
    MAX_LISTED,
    FieldEffect,
    Found,
    Reader,
    SetField,
    combined,
    words_of,
)
from ko_tui.backend.network.settings.kernel_readers import KERNEL_READERS, mtu_in_pod
from ko_tui.backend.network.subnets.rows.keys import PORT_GROUP, pods_in
from ko_tui.backend.network.writers.topology_rows import SWITCH, SWITCH_PORT, family_of
from ko_tui.ovn.addresses import (
    in_ranges,
    parse_networks,
    split_list,
)
from ko_tui.ovn.row_names import security_group_port_group
from ko_tui.texts.i18n import abbreviate, join, tr


def _nic(field: SetField) -> Endpoint:
    if field.item.kind == "Node":
        return node_endpoint(field.item.raw)
    for nic in nics_of_pod(Pod(field.item.raw)):
        if nic.provider == field.provider and nic.lsp:
            return nic
    raise SkippedError


def _mtu_of_sample(field: SetField) -> Found | None:
    """The MTU is set when a pod starts, so other pods may have another."""
    keys = sorted(pods_in(field.model, SWITCH, field.item.name))[:MAX_LISTED]
    nics = (nic for key in keys for nic in pod_nics(field.model, key) if nic.switch == field.item.name)
    results = filter(None, (read_or(None, mtu_in_pod, field, nic) for nic in nics))
    found = min(results, key=lambda found: found.effect is FieldEffect.IN_EFFECT, default=None)
    return found and found._replace(text=tr("{text} (a sample)", text=found.text))


def _in_interface(field: SetField) -> Found | None:
    """Where the interfaces cannot be read, as for a VM, the logical port is."""
    nic = nics_of_pod(field.item)[0] if isinstance(field.item, Pod) and not field.item.vm else None
    if (
        nic
        and uses_host_kernel(field.model, nic)
        and (links := read_if_available((), pod_links, field.model, nic))
    ):
        return _on_one_link(field, nic.pod_key, links)
    return _port_column("addresses", lambda text, words: words_of(text.replace("-", ":")) <= words)(field)


def _on_one_link(field: SetField, pod: str, links: Sequence[Link]) -> Found | None:
    """Several interfaces may share a MAC address. One that Kube-OVN has not created has a MAC address of its own."""
    wanted = words_of(field.text.replace("-", ":"))
    names = [link.name for link in links if wanted <= {link.mac, *link.addresses}]
    is_mac = field.name == "/mac_address"
    if names:
        return Found.read(is_mac or len(names) == 1, tr("{pod} has it on {names}", pod=pod, names=names))
    if is_mac and not has_port(field.provider):
        return None
    actual = [
        " ".join((link.name, *([link.mac] if is_mac else link.addresses)))
        for link in links
        if link.name != "lo"
    ]
    return Found(FieldEffect.DIFFERS, tr("{pod} has only {links}", pod=pod, links=actual or "lo"))


def _in_pool(field: SetField) -> Found:
    pool = field.model.object(IPPool, field.text) if re.fullmatch(OBJECT_NAME, field.text) else None
    ranges = pool.spec.ips if pool else words_of(field.text)
    ips = _nic(field).ips
    return Found.read(
        any(in_ranges(ip, ranges) for ip in ips), tr("the pod has {value}", value=list(ips) or tr("none"))
    )


def _switch_of_port(field: SetField) -> Found | None:
    """kube-ovn-controller overwrites this annotation with its choice, so only the manifest has the request."""
    model = field.model
    wanted = applied_manifest(field.item.raw).annotations.get(field.key)
    if wanted and not words_of(field.text) <= words_of(wanted):
        return Found(FieldEffect.DIFFERS, tr("its manifest specifies {value}", value=wanted))
    port = _nic(field).lsp
    for switch in model.lookup(SWITCH_OF_PORT, model.uuid_of(SWITCH_PORT, port)):
        return Found.read(switch == field.text, tr("{name} has {value}", name=switch, value=port))
    return None


def _port_column(column: str, agrees: Callable[[str, set[str]], bool | None]) -> Reader:
    def read(field: SetField) -> Found | None:
        port = field.model.named(SWITCH_PORT, _nic(field).lsp, (column,))
        if port is None:
            return None
        actual = " ".join(port[column])
        result = agrees(field.text, words_of(actual))
        return (
            None
            if result is None
            else Found.read(
                result,
                tr("the logical port has {value}", value=f"{column}=[{actual}]"),
            )
        )

    return read


def _in_groups(field: SetField) -> Found:
    model = field.model
    port = _nic(field).lsp
    names = [security_group_port_group(name) for name in split_list(field.text)]
    for name in names:
        group = model.named(PORT_GROUP, name, ("ports",))
        if not group or model.uuid_of(SWITCH_PORT, port) not in group["ports"]:
            return Found(FieldEffect.DIFFERS, tr("port group {name} lacks {port}", name=name, port=port))
    return Found(FieldEffect.IN_EFFECT, tr("{name} has {value}", name=names, value=port))


def _row_for_pod(table: str, own: str, given: str, nat_type: str | None = None) -> Reader:
    """Return a reader for a row with the pod's address in the column ``own``, and the value in ``given``."""

    def read(field: SetField) -> Found:
        ips = _nic(field).ips
        for row in field.model.items(table):
            if (
                row.get("type") == nat_type
                and words_of(row[own]) & set(ips)
                and words_of(field.text) & words_of(str(row[given]))
            ):
                return Found(FieldEffect.IN_EFFECT, f"{table} {row[own]}: {field.text}")
        return Found(FieldEffect.DIFFERS, tr("{row} is missing", row=f"{table} {field.text}"))

    return read


def _gateway_address(field: SetField) -> Found | None:
    gateway = field.item.raw.spec.get("natGwDp", field.item.name)
    for pod in running_gateway_pods(field.model, gateway):
        return _on_one_link(field, pod.key, GatewayStack.of(field.model.cluster, pod).links())
    return None


def _subnet_of_gateway(field: SetField) -> Found | None:
    """A gateway is attached only to the first of its external subnets."""
    gateway = field.model.object(VpcNatGateway, field.item.raw.spec.get("natGwDp", ""))
    if gateway and (names := gateway.raw.spec.get("externalSubnets")):
        return Found.read(
            names[0] == field.value, tr("{name} has {value}", name=gateway.name, value=names[0])
        )
    return None


def _absent(field: SetField, kind: type[TypedObject], names: Sequence[str]) -> list[Found]:
    return [
        Found(FieldEffect.NONE, tr("{kind} {name} does not exist", kind=kind.kind, name=name))
        for name in names
        if field.model.object(kind, name) is None
    ]


def _absent_gateway_nodes(field: SetField) -> Found | None:
    return combined(_absent(field, Node, Subnet(field.item.raw).gateway_nodes))


def _enforced_policy(field: SetField) -> Policy:
    kind = field.item.kind
    if reason := why_ignored(field.model.flags, kind, field.model.release):
        raise UnreadError(join(" ", (tr("kube-ovn-controller ignores {kind}.", kind=kind), reason)))
    return decode_policy(kind, field.item.raw)


def _selected_pods(field: SetField) -> Found:
    item = field.item
    if isinstance(item, Service):
        pods = field.model.objects(Pod, item.namespace)
        keys = {pod.key for pod in pods if item.selector.items() <= pod.labels.items()}
    else:
        keys = {nic.pod_key for nic in Workloads(field.model).nics(_enforced_policy(field).subject)}
    if not keys:
        return Found(
            FieldEffect.NONE,
            tr("it selects no pod") if isinstance(item, Service) else tr("it selects no pod in OVN"),
        )
    return Found(FieldEffect.IN_EFFECT, abbreviate(sorted(keys), MAX_LISTED))


def _rule_without_peers(field: SetField) -> Found | None:
    """A rule that has peers is left to its rows."""
    rules = _enforced_policy(field).rules(field.key)
    peers = () if field.index is None else rules[field.index].peers
    if peers and all(isinstance(peer, Pods) and not Workloads(field.model).addresses(peer) for peer in peers):
        return Found(FieldEffect.NONE, tr("it selects no pod in OVN"))
    return None


def _unused_route(field: SetField) -> Found | None:
    """A route that the router uses is left to its rows."""
    for problem in check_subjects(field.model, [LogicalRouter(field.item.name, "")]).problems:
        if isinstance(problem, DeadRoute) and problem.hop in words_of(field.text):
            return Found(
                FieldEffect.DIFFERS, tr("the router has no port to the next hop {hop}", hop=problem.hop)
            )
    return None


def _families(field: SetField) -> Found:
    cidrs = Subnet(field.item.raw).cidrs
    actual = "Dual" if len(cidrs) > 1 else family_of("".join(cidrs))
    return Found.read(field.text == actual, tr("{name} has {value}", name="spec.cidrBlock", value=cidrs))


def _nat_on_node(field: SetField) -> Found | None:
    """kube-ovn-cni masquerades the networks in one ipset for each IP family."""
    results = []
    for node in sorted(node.name for node in field.model.objects(Node) if node.is_ready)[:1]:
        sets = Stack(field.model, node, "", 4).run("ipset", "save").stdout
        for network in parse_networks(field.item.raw.spec["cidrBlock"]):
            name = f"ovn{network.version}0subnets-nat"
            if f"create {name} " in sets:
                is_there = f"add {name} {network}" in sets
                holder = tr("{text} (a sample)", text=f"{node} {name}")
                text = (
                    tr("{name} has {value}", name=holder, value=network)
                    if is_there
                    else tr("{row} lacks {value}", row=holder, value=network)
                )
                results.append(Found.read(is_there, text))
    return combined(results)


def _bound_namespaces(field: SetField) -> Found | None:
    """kube-ovn-controller writes the Subnets of a namespace into its annotation."""
    results = _absent(field, Namespace, field.value)
    for name in field.value:
        if namespace := field.model.object(Namespace, name):
            subnets = split_list(namespace.ovn_annotation("logical_switch"))
            text = tr("{name} has {value}", name=f"Namespace {name}", value=subnets or tr("none"))
            results.append(Found.read(field.item.name in subnets, text))
    return combined(results)


def _localnet_ports(field: SetField) -> Found | None:
    """Compare the network or the tag of a Vlan with the localnet port of each of its subnets."""
    subnets = sorted(referrers(field.model, Subnet, Vlan.kind, field.item.name))
    ports = filter(None, (binding(field.model, f"localnet.{name}") for name in subnets))
    values = ((port.name, port.tag if field.key == "id" else port.network) for port in ports)
    return combined(
        [
            Found.read(value == field.value, tr("{name} has {value}", name=name, value=value))
            for name, value in values
        ]
    )


READERS: Mapping[tuple[str, str], Reader] = {
    **KERNEL_READERS,
    ("Vlan", "id"): _localnet_ports,
    ("Vlan", "provider"): _localnet_ports,
    ("Pod", "/eip"): _row_for_pod("NAT", "logical_ip", "external_ip", "dnat_and_snat"),
    ("Pod", "/ip_address"): _in_interface,
    ("Pod", "/ip_pool"): _in_pool,
    ("Pod", "/layer2_forward"): _port_column(
        "addresses", lambda text, words: (text == "true") == ("unknown" in words)
    ),
    ("Pod", "/logical_switch"): _switch_of_port,
    ("Pod", "/mac_address"): _in_interface,
    ("Pod", "/north_gateway"): _row_for_pod("Logical_Router_Policy", "match", "nexthops"),
    ("Pod", "/port_security"): _port_column(
        "port_security", lambda text, words: (text == "true") == bool(words)
    ),
    ("Pod", "/port_vips"): _port_column(
        "port_security", lambda text, words: words_of(text) <= words if words else None
    ),
    ("Pod", "/security_groups"): _in_groups,
    ("Pod", "/snat"): _row_for_pod("NAT", "logical_ip", "external_ip", "snat"),
    ("Node", "/ip_address"): _in_interface,
    ("Node", "/logical_switch"): _switch_of_port,
    ("Node", "/mac_address"): _in_interface,
    ("Vpc", "policyRoutes"): _unused_route,
    ("Vpc", "staticRoutes"): _unused_route,
    ("Subnet", "gatewayNode"): _absent_gateway_nodes,
    ("Subnet", "natOutgoing"): _nat_on_node,
    ("Subnet", "protocol"): _families,
    ("Subnet", "mtu"): _mtu_of_sample,
    ("Subnet", "namespaces"): _bound_namespaces,
    ("Service", "selector"): _selected_pods,
    ("NetworkPolicy", "podSelector"): _selected_pods,
    **{(kind, "subject"): _selected_pods for kind in CLUSTER_POLICY_KINDS},
    **dict.fromkeys(product(POLICY_KINDS, ("ingress", "egress")), _rule_without_peers),
    ("VpcNatGateway", "lanIp"): _gateway_address,
    ("IptablesEIP", "externalSubnet"): _subnet_of_gateway,
    ("IptablesEIP", "v4ip"): _gateway_address,
}
