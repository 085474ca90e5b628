"""Why the default VPC has no policy that sends a pod's packets to its node."""

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import address_set
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.paths.diagnosis.route_rules import looping_router
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.diagnosis.unused_rows import unused_policy
from ko_tui.backend.paths.faults import SEE_STATUS, Composed, Loss
from ko_tui.ovn.row_names import gateway_group
from ko_tui.texts.i18n import N_


class UnusedPolicy(Loss, Composed, frozen=True):
    """The router has the policy for the sender, but does not apply it."""

    key = "unused_policy"
    advice = SEE_STATUS
    title: str


class NoNodePolicy(Loss, frozen=True):
    key = "no_node_policy"
    title = N_("Router {router} has no policy that sends packets of {end} to {node}.")
    advice = N_(
        "kube-ovn-controller creates this policy: check its log. List them: ko-tui nbctl lr-policy-list {router}"
    )
    router: str
    end: str
    node: str


class VipNotInGroup(Loss, frozen=True):
    key = "vip_not_in_group"
    title = N_(
        "No policy of router {router} sends packets from {address} to {node}: port group {group} has only the pods' "
        "own addresses."
    )
    advice = N_(
        "Send from the pod's own address, or set gatewayType: centralized on the subnet, which needs no policy for "
        "each node."
    )
    router: str
    address: str
    node: str
    group: str


class NoPodPolicy(Loss, frozen=True):
    key = "no_pod_policy"
    title = N_("{end} has an EIP, SNAT or its own gateway, but router {router} has no active policy for it.")
    advice = N_(
        "Check that the router has a port to the pod's gateway, and a policy for {address}: ko-tui nbctl show "
        "{router}; ko-tui nbctl lr-policy-list {router}"
    )
    router: str
    address: str
    end: str


class NotInGroup(Loss, frozen=True):
    key = "not_in_group"
    title = N_(
        "The address of {end} is missing from port group {group}, so no policy of router {router} sends its packets "
        "to {node}."
    )
    advice = N_(
        "kube-ovn-controller writes the port group. Read its log: kubectl logs -n {namespace} -l "
        "app=kube-ovn-controller --tail=200"
    )
    namespace: str
    end: str
    group: str
    router: str
    node: str


def missing_node_policy(trace: TracedPacket, model: Model) -> Fault | None:
    """Explain why a packet takes a route that leads to its own router.

    Kube-OVN's default VPC has such a default route. Policies are meant to send the pods of each node's port group
    to that node instead, so the finding names what is missing for this pod.
    """
    router = looping_router(trace, model)
    if not router:
        return None
    source = trace.source
    packet = trace.packet
    group = gateway_group(source.switch, source.node)
    name = f"{group}_ip{packet.family}"
    uses_group = not _matches_policy(trace, router) and not _is_centralized(model, source.switch)
    members = address_set(model, name) if uses_group else None
    if members is None:
        return None
    is_member = packet.ip_src in members
    if why := unused_policy(model, router, f"${name}" if is_member else packet.ip_src):
        return UnusedPolicy(why)
    if is_member:
        return NoNodePolicy(router, source.key, source.node)
    return _why_not_in_group(trace, model, router, group)


def _is_centralized(model: Model, name: str) -> bool:
    subnet = read_if_available(None, model.object, Subnet, name)
    return subnet is not None and subnet.spec.gateway_type == "centralized"


def _matches_policy(trace: TracedPacket, router: str) -> bool:
    """Return whether a policy decides the way of a packet, so that the one for its node does not matter."""
    stages = (step.stage for step in trace.flows.stages if step.datapath == router)
    return any(stage.name == "lr_in_policy" and stage.priority for stage in stages)


def _why_not_in_group(trace: TracedPacket, model: Model, router: str, group: str) -> Fault:
    """Return why the source address of a packet is not in the port group of its node."""
    source = trace.source
    address = trace.packet.ip_src
    if address not in source.ips:
        return VipNotInGroup(router, address, source.node, group)
    if _has_own_gateway(model, source):
        return NoPodPolicy(router, address, source.key)
    return NotInGroup(model.namespace, source.key, group, router, source.node)


def _has_own_gateway(model: Model, nic: Endpoint) -> bool:
    """Return whether a pod asks for an EIP, SNAT or a gateway. It then needs no policy of its node."""
    pod = model.object(Pod, nic.pod_key)
    names = ("north_gateway",) if model.flags.enable_eip_snat is False else ("north_gateway", "eip", "snat")
    return pod is not None and any(map(pod.ovn_annotation, names))
