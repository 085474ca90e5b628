"""Find why a field has no effect, from the objects and the flags alone.

Source: Kube-OVN 1.16, pkg/daemon/gateway.go, and subnet.go, pod.go and endpoint_slice.go in pkg/controller.
"""

from collections.abc import Callable, Mapping, Sequence

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import WORKLOAD_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.controller_flags import FEATURES
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.releases import always_shares_balancers
from ko_tui.backend.network.settings.fields import SetField
from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.texts.i18n import tr

_Condition = Callable[[SetField], str | None]
"""Returns why a field has no effect, or None if the condition is met."""

_OF_ONE_NIC = (
    "/default_route /dhcp-v4-options /dhcp-v6-options /egress_rate /ingress_rate /ip_address /ip_pool /jitter /latency "
    "/layer2_forward /limit /logical_switch /loss /mac_address /mirror /port_security /port_vips /routes "
    "/security_groups"
)


def why_no_effect(field: SetField) -> str | None:
    """Return the reason of the first condition that a field does not meet, or None. Raises UnreadError."""
    conditions = (
        _is_stored,
        _feature_is_on,
        _has_valid_match,
        *_CONDITIONS.get((field.item.kind, field.name), ()),
    )
    return next(filter(None, (condition(field) for condition in conditions)), None)


def _is_stored(field: SetField) -> str | None:
    """The API server drops a field that the CRD lacks, and kube-ovn-controller resets some."""
    is_lost = "/" not in field.key and field.value and not field.item.raw.spec.get(field.key)
    return (
        tr("it was applied, but the object no longer has it")
        if is_lost and field.item.kind != "Pod"
        else None
    )


def _feature_is_on(field: SetField) -> str | None:
    for feature in FEATURES:
        is_needed = feature.kind == field.item.kind and feature.annotation in ("", field.key)
        if is_needed and feature.kind != "NetworkPolicy" and feature.is_off(field.model.flags):
            return tr("kube-ovn-controller runs with --{flag}=false", flag=feature.flag)
    return None


def _has_valid_match(field: SetField) -> str | None:
    match = field.value.get("match") if isinstance(field.value, dict) else None
    try:
        parse(match if isinstance(match, str) else "1")
    except ExpressionError as error:
        return tr("OVN cannot parse its match: {problem}", problem=error)
    return None


def _in_policy_types(field: SetField) -> str | None:
    direction = field.key.title()
    is_listed = direction in (field.item.raw.spec.get("policyTypes") or [direction])
    return None if is_listed else tr("it needs spec.{field}", field=f"policyTypes: {direction}")


def _needs(other: str, value: str | None = None) -> _Condition:
    def condition(field: SetField) -> str | None:
        actual = field.item.raw.spec.get(other)
        is_met = actual == value if value else actual
        return None if is_met else tr("it needs spec.{field}", field=f"{other}: {value}" if value else other)

    return condition


def _without_gateway_node(field: SetField) -> str | None:
    return tr("spec.gatewayNode takes precedence") if field.item.raw.spec.get("gatewayNode") else None


def _leaves_by_nodes(field: SetField) -> str | None:
    item = field.item
    subnet = (
        item
        if isinstance(item, Subnet)
        else field.model.object(Subnet, item.ovn_annotation("logical_switch"))
    )
    return why_not_by_nodes(field.model, subnet) if subnet else None


def why_not_by_nodes(model: Model, subnet: Subnet) -> str | None:
    """Return why the nodes are not the gateways of a Subnet, or None if they are."""
    if subnet.spec.vpc not in ("", model.flags.cluster_router):
        return tr("it applies only in the default VPC, and {vpc} needs its own gateway", vpc=subnet.vpc)
    if subnet.spec.vlan and not subnet.spec.logical_gateway:
        return tr("the gateway of an underlay subnet is on the physical network")
    return None


def _has_nic(field: SetField) -> str | None:
    pod = Pod(field.item.raw)
    if pod.host_network:
        return tr("it uses the network of its node (hostNetwork)")
    providers = [
        key.rpartition(".kubernetes.io/")[0] for key in pod.annotations if key.endswith("/allocated")
    ]
    if not pod.ip or any(
        field.provider in (name, name.rpartition(".ovn.")[0] + ".ovn") for name in providers
    ):
        return None
    return tr(
        "the pod has no network {name}; it has {others}", name=field.provider, others=providers or tr("none")
    )


def _in_template(field: SetField) -> str | None:
    annotations = field.item.raw.spec.get("template", {}).get("metadata", {}).get("annotations", {})
    return (
        None
        if annotations.get(field.key) == field.value
        else tr("it belongs in {field}", field="spec.template.metadata")
    )


def _has_endpoints(field: SetField) -> str | None:
    is_alias = field.item.raw.spec.get("type") == "ExternalName"
    return tr("a Service of type ExternalName has no endpoints") if is_alias else None


def _is_whole_number(field: SetField) -> str | None:
    return None if field.text.isdecimal() else tr("it must be a whole number without a unit")


def _is_boolean(field: SetField) -> str | None:
    return None if field.text in ("true", "false") else tr('only "true" turns it on')


def _chooses_by_node(field: SetField) -> str | None:
    """Up to 1.16, all nodes share the backends of a load balancer, unless local ones are preferred."""
    model = field.model
    prefers_local = (
        model.flags.enable_ovn_lb_prefer_local is not False and field.key == "internalTrafficPolicy"
    )
    if prefers_local or not (model.flags.enable_lb and always_shares_balancers(model.image_release)):
        return None
    return tr("OVN balances connections from pods over the endpoints of all nodes")


_CENTRALIZED = _needs("gatewayType", "centralized")
_CONDITIONS: Mapping[tuple[str, str], Sequence[_Condition]] = {
    ("Subnet", "allowEWTraffic"): [_needs("acls")],
    ("Subnet", "allowSubnets"): [_needs("private")],
    ("Subnet", "dhcpV4Options"): [_needs("enableDHCP")],
    ("Subnet", "dhcpV6Options"): [_needs("enableDHCP")],
    ("Subnet", "externalEgressGateway"): [_leaves_by_nodes],
    ("Subnet", "gatewayNode"): [_leaves_by_nodes, _CENTRALIZED],
    ("Subnet", "gatewayNodeSelectors"): [_leaves_by_nodes, _CENTRALIZED, _without_gateway_node],
    ("Subnet", "gatewayType"): [_leaves_by_nodes],
    ("Subnet", "ipv6RAConfigs"): [_needs("enableIPv6RA")],
    ("Subnet", "natOutgoing"): [_leaves_by_nodes],
    ("Subnet", "natOutgoingPolicyRules"): [_leaves_by_nodes, _needs("natOutgoing")],
    ("Subnet", "policyRoutingPriority"): [_leaves_by_nodes, _needs("externalEgressGateway")],
    ("Subnet", "policyRoutingTableID"): [_leaves_by_nodes, _needs("externalEgressGateway")],
    ("NetworkPolicy", "egress"): [_in_policy_types],
    ("NetworkPolicy", "ingress"): [_in_policy_types],
    ("Service", "internalTrafficPolicy"): [_chooses_by_node],
    ("Service", "selector"): [_has_endpoints],
    **{
        (kind, name): [_in_template]
        for kind in WORKLOAD_KINDS
        for name in (*_OF_ONE_NIC.split(), "/networks")
    },
    ("Service", "trafficDistribution"): [_chooses_by_node],
    **{("Pod", name): [_has_nic] for name in _OF_ONE_NIC.split()},
    **{
        ("Pod", name): [_has_nic, _is_whole_number]
        for name in ("/ingress_rate", "/egress_rate", "/latency", "/jitter")
    },
    **{("Pod", name): [_has_nic, _is_boolean] for name in ("/port_security", "/layer2_forward", "/mirror")},
    **{("Pod", name): [_leaves_by_nodes] for name in ("/eip", "/snat", "/north_gateway")},
}
