"""Rules for clusters where Kube-OVN leaves Services, NetworkPolicies or the first NIC to another component."""

from ko_tui.backend.access.cluster.endpoints import NODE_PORT
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.model.facts.ports import known_receiver
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.policies.unchecked import unchecked_policies
from ko_tui.backend.network.services.proxy import ServiceProxy, installed_proxy
from ko_tui.backend.paths.diagnosis.service_rules import no_endpoint_finding
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Exit, PossibleLoss
from ko_tui.errors import ClusterError
from ko_tui.ovn.packet import IP_PROTOCOLS
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_

_MAX_NAMED = 3  # policies in one sentence


class ProxyNote(Note, frozen=True):
    """A proxy handles Services in place of OVN."""

    key = "service_proxy"
    proxy: str

    @property
    def title(self) -> str:
        return text_for(f"proxy.{self.proxy}")


class NodeTranslates(ProxyNote, frozen=True):
    title = N_("The node translates it to an endpoint of {end}.")
    not_in_facts = ("end",)
    end: str


def proxy_note(trace: TracedPacket, model: Model) -> Fault | None:
    """Note what handles Services in place of OVN."""
    if trace.proxied is None or trace.proxied.proxy is ServiceProxy.DNS:
        return None
    proxy = str(trace.proxied.proxy)
    return (
        ProxyNote(proxy)
        if model.flags.enable_lb is False
        else NodeTranslates(proxy, trace.proxied.service.key)
    )


def no_ready_endpoint(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a Service for which its proxy has no endpoint."""
    if trace.proxied is None or trace.proxied.endpoints:
        return None
    return no_endpoint_finding(trace.proxied.service, trace, model)


def proxy_node(trace: TracedPacket) -> str | None:
    """Return the node whose proxy gets the packet from OVN, and translates it."""
    proxied = trace.proxied
    if proxied is None or not trace.goes_to_nodes:
        return None
    if proxied.node and not proxied.is_translated_by(trace.source):
        return proxied.node
    return trace.outputs[0].removeprefix(NODE_PORT) if trace.misses_load_balancer else None


class ToPhysicalProxy(PossibleLoss, frozen=True):
    key = "to_physical_proxy"
    title = N_(
        "The packet leaves OVN for the physical network. It reaches {end} only if the gateway there routes cluster "
        "IPs to a node."
    )
    end: str


class ServiceByFirstNic(PossibleLoss, frozen=True):
    key = "service_by_first_nic"
    title = N_(
        "OVN has no load balancers here (--enable-lb=false). Connections to Services depend on the pod's first "
        "network, which is not traced."
    )


def proxy_elsewhere(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet for a Service that only a proxy beyond the traced path may translate."""
    if not trace.misses_load_balancer or proxy_node(trace):
        return None
    if trace.proxied is not None and trace.goes_to_physical_network:
        return ToPhysicalProxy(trace.destination.key)
    return (
        ServiceByFirstNic() if trace.source.kind == "attachment" and model.flags.enable_lb is False else None
    )


class ToProxy(Exit, frozen=True):
    key = "to_proxy"
    title = N_("The packet leaves OVN at node {node}, which translates the address of {end}.")
    end: str
    node: str


def to_proxy(trace: TracedPacket) -> Fault | None:
    """Describe a packet that OVN hands to the proxy of a node."""
    node = proxy_node(trace)
    return None if node is None or trace.proxied is None else ToProxy(trace.proxied.service.key, node)


class PoliciesUnread(PossibleLoss, frozen=True):
    key = "policies_unread"
    title = N_(
        "OVN allows it, but NetworkPolicies are not checked: Kube-OVN does not enforce them here (--enable-np=false)."
    )


class PolicyNotChecked(PossibleLoss, frozen=True):
    key = "policy_not_checked"
    title = N_(
        "OVN allows it without checking NetworkPolicy {policies}: Kube-OVN does not enforce policies here "
        "(--enable-np=false)."
    )
    advice = N_(
        "Another component, such as Cilium, may enforce it. Read its rules: kubectl describe networkpolicy -n "
        "{namespace} {name}"
    )
    namespace: str
    name: str
    policies: str


class CiliumPolicies(Note, frozen=True):
    """Cilium's own policies are not checked."""

    key = "cilium_policies"

    @property
    def title(self) -> str:
        return text_for("proxy.cilium_policies")


def policy_not_checked(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a connection that OVN allows, but that a NetworkPolicy outside of OVN applies to."""
    if not trace.flows.arrives or trace.is_reply:
        return None
    if trace.packet.protocol not in IP_PROTOCOLS or model.flags.enable_np is not False:
        return None
    sender = trace.proxied.client if trace.proxied else trace.source
    receiver = known_receiver(model, trace.destination, trace.last_address())
    try:
        egress = unchecked_policies(model.cluster, sender).egress
        policies = list(dict.fromkeys((*egress, *unchecked_policies(model.cluster, receiver).ingress)))
    except ClusterError as error:
        note_missed(error)
        return PoliciesUnread()
    if not policies:
        return (
            CiliumPolicies() if read_or(None, installed_proxy, model.cluster) is ServiceProxy.CILIUM else None
        )
    names = ", ".join(policies[:_MAX_NAMED]) + (", …" if len(policies) > _MAX_NAMED else "")
    namespace, _, name = policies[0].partition("/")
    return PolicyNotChecked(namespace, name, names)
