"""Read what the lb-svc pod of a Service does with a packet from outside.

It has the external address, translates that to the ClusterIP, and masquerades (Kube-OVN, lb-svc.sh).
"""

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.facts.iptables import only_tables, read_iptables
from ko_tui.backend.model.facts.pods import pod_netns
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.trace.sender_port import LostAtGatewayError
from ko_tui.errors import KoError
from ko_tui.ovn.linux.netfilter import translating_rule
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.output.nat_rules import read_rules
from ko_tui.texts.i18n import tr


def translated_target(model: Model, pod: Endpoint, flow: KernelPacket) -> str:
    """Return ADDRESS:PORT after the pod's DNAT. Raises LostAtGatewayError and UnreadError.

    The pod is read from its node, since the roles permit no exec in the namespace of a Service.
    """
    values = {"pod": pod.key, "target": flow.target, "address": flow.destination}
    try:
        stack = Stack(model, pod.node, pod_netns(model, pod), flow.family)
        has_address = any(flow.destination in link.addresses for link in stack.links())
        nat = only_tables(read_iptables(stack.run, flow.family), ("nat",))
        rule = translating_rule(read_rules(nat), "PREROUTING", flow)
    except KoError as error:
        check_cancelled()
        raise UnreadError(
            tr(
                "{target} leads to lb-svc pod {pod}, which was not checked: {why}",
                why=UnreadError.of(error, "iptables").reason,
                **values,
            )
        ) from error
    advice = tr("kube-ovn-controller sets up this pod. Check its log for the Service.")
    if not has_address:
        raise LostAtGatewayError(tr("lb-svc pod {pod} lacks the address {address}.", **values), advice)
    if rule is None or not rule.to:
        raise LostAtGatewayError(tr("lb-svc pod {pod} has no DNAT rule for {target}.", **values), advice)
    return rule.to[0]
