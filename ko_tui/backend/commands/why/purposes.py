"""State what an object without a problem is for, and what was found about that."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.base import AddressOwner, TypedObject
from ko_tui.backend.access.kinds.ips import IP, IPPool, Vip
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.facts.ports import all_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.messages.collect import ObjectMessage
from ko_tui.backend.network.messages.errors import MIN_REPEATS, continues
from ko_tui.backend.network.object_view import ObjectView
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.network.policies.selected_pods import selected_pods
from ko_tui.backend.network.settings.fields import MAX_LISTED, FieldEffect
from ko_tui.texts.i18n import N_, abbreviate, join, plural, tr

PURPOSES = {
    "Node": N_("connect its pods to OVN"),
    "Vpc": N_("route between its subnets"),
    "Subnet": N_("provide addresses and a network"),
    "Vlan": N_("connect its subnets to a physical network"),
    "ProviderNetwork": N_("connect the nodes to a physical network"),
    "NetworkAttachmentDefinition": N_("give pods a further interface"),
    "IPPool": N_("provide addresses from a range"),
    "ServiceCIDR": N_("provide cluster IPs"),
    "VpcNatGateway": N_("apply the NAT rules of its VPC"),
    "VpcEgressGateway": N_("forward the external traffic of the pods that it selects"),
    "VpcDns": N_("serve DNS in its VPC"),
    "QoSPolicy": N_("limit the bandwidth of a NAT gateway or an EIP"),
    **dict.fromkeys(("BgpConf", "EvpnConf"), N_("configure BGP for egress gateways")),
    **dict.fromkeys(("IP", "Vip"), N_("reserve {outer}")),
    **dict.fromkeys(("OvnEip", "IptablesEIP"), N_("provide the external address {outer}")),
    **dict.fromkeys(("OvnFip", "IptablesFIPRule"), N_("translate between {outer} and {inner}")),
    **dict.fromkeys(("OvnSnatRule", "IptablesSnatRule"), N_("translate the source {inner} to {outer}")),
    **dict.fromkeys(("OvnDnatRule", "IptablesDnatRule"), N_("forward a port of {outer} to {inner}")),
    **dict.fromkeys(("SwitchLBRule", "RouterLBRule"), N_("balance connections to its endpoints")),
    **dict.fromkeys(POLICY_KINDS, N_("filter the traffic of the pods that it selects")),
}
_NEED_USERS = ("Vlan", "ProviderNetwork", "NetworkAttachmentDefinition", "QoSPolicy", "BgpConf", "EvpnConf")


class ObjectPurpose(Fault, frozen=True):
    """What an object without a problem is for, and what was found about that."""

    key = "object.purpose"
    not_in_facts = ("sentences",)
    sentences: list[str]  # the verdict, the purpose, and what was found
    severity: Severity
    fields_in_effect: int

    @property
    def title(self) -> str:
        return join(" ", self.sentences)


def purpose_finding(model: Model, item: TypedObject, view: ObjectView, *found: str) -> Finding:
    """Return the headline of an object without a problem. ``found`` are sentences on what it has created.

    It passes only if every field was compared, and is unknown if nothing was found.
    """
    outer, inner = (item.addresses, item.inner_addresses) if isinstance(item, AddressOwner) else ((), ())
    purpose = tr(PURPOSES[item.kind], outer=", ".join(outer), inner=", ".join(inner))
    in_effect = sum(setting.effect is FieldEffect.IN_EFFECT for setting in view.settings)
    sentences = [*found, *read_or([], list, _results(model, item, view))]
    others = [setting.field for setting in view.settings if setting.effect is not FieldEffect.IN_EFFECT]
    if in_effect and others:
        sentences.append(
            tr("Not verified: {fields}. Its other settings are applied.", fields=abbreviate(others, 2))
        )
    elif in_effect:
        sentences.append(tr("All its settings are applied."))
    severity = Severity.OK if 0 < in_effect == len(view.settings) else Severity.INFO
    verdict = N_("No problem found in {kind} {name}.")
    if not sentences:
        severity = Severity.UNKNOWN
        verdict = N_("{kind} {name} was not checked.")
    elif any(_is_repeating(model, message) for message in view.messages):
        severity = Severity.INFO
        verdict = N_("An error about {kind} {name} has just repeated; see below.")
    first = tr(verdict, kind=item.kind, name=item.key), tr("Its job is to {purpose}.", purpose=purpose)
    return Finding.of(ObjectPurpose([*first, *sentences], severity, in_effect))


def _is_repeating(model: Model, message: ObjectMessage) -> bool:
    """Return whether an error may still repeat. One that has lasted long enough is a problem."""
    is_repeated = message.is_error and message.count >= MIN_REPEATS and not message.is_by_address
    return is_repeated and continues(model.cluster, message.time, 0)


def _results(model: Model, item: TypedObject, view: ObjectView) -> Iterator[str]:
    """Yield sentences on the pods, ports and objects that use an object, and on its status. Raises KoError."""
    if type(item).is_ready is not TypedObject.is_ready and item.is_ready:
        yield tr("Its status is Ready.")
    if item.pod_labels:
        pods = [pod for pod in model.objects(Pod, item.namespace or model.namespace) if item.selects(pod)]
        yield tr("Pods ready: {count} of {total}.", count=sum(pod.is_ready for pod in pods), total=len(pods))
    if item.kind in POLICY_KINDS:
        count = len(selected_pods(model.cluster, view.object))
        yield plural(count, "It selects {count:,} pod.", "It selects {count:,} pods.")
    elif isinstance(item, IP | Vip):
        yield _ports(model, item)
    elif isinstance(item, IPPool):
        used, free = (max(map(read, (4, 6))) for read in (item.used_ips, item.available_ips))
        yield tr("Addresses: {used:,.0f} used, {free:,.0f} free.", used=used, free=free)
    elif users := sum(each.is_dependent for each in view.neighbours):
        yield plural(users, "{count:,} object uses it.", "{count:,} objects use it.")
    elif item.kind in _NEED_USERS and not any(source.has_failed for source in view.sources):
        yield tr("It is unused.")


def _ports(model: Model, item: IP | Vip) -> str:
    ports = all_bindings(model).ports
    switches = {each.uuid for each in datapaths(model.cluster).value if each.name == item.subnet}
    names = [
        port.name
        for port in ports.values()
        if port.datapath in switches
        and any(each.partition("/")[0] in item.addresses for each in port.addresses)
    ]
    if not names:
        return tr("No logical port has that address.")
    return tr("Logical ports with that address: {names}.", names=abbreviate(names, MAX_LISTED))
