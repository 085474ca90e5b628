"""Check that a NetworkAttachmentDefinition, its config and a Subnet agree on the name of a provider.

kube-ovn-controller derives that name from the definition, and kube-ovn-cni reads it from the config (Kube-OVN 1.16,
pkg/controller/pod.go and pkg/daemon/handler.go). The functions raise UnreadError.
"""

from collections.abc import Iterable, Iterator

from ko_tui.backend.access.cluster.endpoints import has_port, nics_of_pod
from ko_tui.backend.access.kinds.attachments import Attachment, parse_attachments
from ko_tui.backend.access.kinds.pods import (
    NETWORK_ANNOTATIONS,
    NetworkAttachmentDefinition,
    PluginConfig,
    Pod,
)
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.objects.subject import ObjectAddresses, needs_network
from ko_tui.backend.network.subnets.refusals.subject import Refusal, find_named, subnet_names
from ko_tui.texts.i18n import N_, tr


class OtherProvider(Refusal, frozen=True):
    key = "pod.provider"
    title = N_("NetworkAttachmentDefinition {name} has the provider {configured}, but needs {provider}")
    evidence = N_(
        "kube-ovn-controller assigns the address for {provider}, and kube-ovn-cni uses {configured}"
    )
    advice = N_("Set the provider to {provider} in its spec.config and in its Subnet.")
    name: str
    configured: str
    provider: str


class NoSubnetOfProvider(Refusal, frozen=True):
    key = "pod.provider"
    title = N_("No Subnet has the provider {provider}")
    evidence = "{similar}"
    advice = N_("Set spec.provider of the intended Subnet to {provider}.")
    provider: str
    similar: str


class BorrowedSubnet(NoSubnetOfProvider, frozen=True):
    impact = N_("That NIC of {pods} uses the pod's default Subnet {subnet} instead.")
    advice = N_(
        "Set spec.provider of the intended Subnet to {provider}, then recreate the pod ({interrupts_pod})."
    )
    subnet: str


def requested_providers(model: Model, pod: Pod) -> list[str]:
    """Return the providers for which the controller may assign an address, in its order."""
    providers = []
    for attachment in _attachments(pod):
        name = f"{attachment.name}.{attachment.namespace}"
        if plugin := read_or(None, _plugin_of, model, attachment):
            providers.append(_provider_of(attachment, plugin))
        else:  # the Subnets show what it is
            in_use = {subnet.provider for subnet in read_or((), model.objects, Subnet)}
            providers += (
                each
                for each in (f"{name}.ovn", name)
                if each in in_use or pod.ovn_annotation("logical_switch", each)
            )
    has_other_default = NETWORK_ANNOTATIONS[0] in pod.annotations or model.flags.non_primary_cni_mode
    return providers if has_other_default else [*providers, DEFAULT_PROVIDER]


def is_default_network(pod: Pod, provider: str) -> bool:
    """Return whether a provider is that of the first NIC, which Multus can replace."""
    replacements = parse_attachments(pod, NETWORK_ANNOTATIONS[0]) or ()
    return provider in (DEFAULT_PROVIDER, *(f"{item.name}.{item.namespace}.ovn" for item in replacements))


def unusable_providers(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Refusal]:
    """Yield the networks for which kube-ovn-cni finds no address."""
    for attachment in _attachments(pod):
        plugin = _plugin_of(model, attachment)
        if plugin is None:
            continue
        provider = _provider_of(attachment, plugin)
        config = plugin if plugin.is_kube_ovn else plugin.ipam or plugin
        configured = config.provider or DEFAULT_PROVIDER
        has_own_address = configured != DEFAULT_PROVIDER and pod.ovn_annotation("ip_address", configured)
        if configured != provider and not has_own_address:
            yield OtherProvider(subject, "/".join(attachment), configured, provider)
        elif not subnet_names(model, pod, provider):
            yield NoSubnetOfProvider(subject, provider, _similar_providers(model, provider))


def borrowed_subnet(model: Model, subject: ObjectSubject, pod: Pod, provider: str) -> Refusal | None:
    """Return the problem of a NIC in the pod's default subnet, if another Subnet nearly has its provider."""
    if provider == DEFAULT_PROVIDER or not has_port(provider):
        return None
    if any(
        provider.startswith(subnet.provider) and subnet.provider.endswith(".ovn")
        for subnet in model.objects(Subnet)
    ):
        return None
    names = subnet_names(model, pod, provider)
    similar = _similar_providers(model, provider)
    if similar and set(names) <= set(subnet_names(model, pod, DEFAULT_PROVIDER)):
        return BorrowedSubnet(subject, provider, similar, ", ".join(names))
    return None


def _has_repeated_subnet(pod: Pod) -> bool:
    if NETWORK_ANNOTATIONS[1] not in pod.annotations:
        return False
    subnets = [value for key, value in pod.annotations.items() if key.endswith("/logical_switch")]
    return subnets.count(pod.ovn_annotation("logical_switch")) > 1


_WITH_REPEATED_SUBNET = Index("Pod", lambda pod: [(None, pod.key)] if _has_repeated_subnet(pod) else ())


def _with_repeated_subnet(model: Model) -> Iterable[ObjectKey]:
    return [(Pod.kind, key) for key in model.lookup(_WITH_REPEATED_SUBNET, None)]


@ObjectAddresses.check_kinds(Pod, among=_with_repeated_subnet)
def check_own_subnets(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that no attached NIC has its address from the default subnet by mistake."""
    if needs_network(pod):
        assigned = (nic for nic in nics_of_pod(pod) if nic.ips)
        yield from filter(None, (borrowed_subnet(model, subject, pod, nic.provider) for nic in assigned))


def _attachments(pod: Pod) -> list[Attachment]:
    return [item for key in NETWORK_ANNOTATIONS for item in parse_attachments(pod, key) or ()]


def _plugin_of(model: Model, attachment: Attachment) -> PluginConfig | None:
    definition = find_named(model, NetworkAttachmentDefinition, "/".join(attachment))
    return definition.kube_ovn_plugin if definition else None


def _provider_of(attachment: Attachment, plugin: PluginConfig) -> str:
    return f"{attachment.name}.{attachment.namespace}{'.ovn' if plugin.is_kube_ovn else ''}"


def _similar_providers(model: Model, provider: str) -> str:
    """Return the Subnets whose provider has the name of the same network, as text."""
    network = provider.partition(".")[0]
    similar = (
        subnet
        for subnet in model.objects(Subnet)
        if network in subnet.provider.split(".")
        and not _is_of_other_network(model, subnet.provider, provider)
    )
    return join_first(
        [tr("Subnet {name} has {provider}", name=item.name, provider=item.provider) for item in similar]
    )


def _is_of_other_network(model: Model, provider: str, own: str) -> bool:
    name, _, namespace = provider.removesuffix(".ovn").rpartition(".")
    is_own = f"{own}.".startswith(f"{name}.{namespace}.")
    return not is_own and find_named(model, NetworkAttachmentDefinition, f"{namespace}/{name}") is not None
