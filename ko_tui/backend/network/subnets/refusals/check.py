"""Find what a pod asks for that kube-ovn-controller cannot give it: a network, a subnet, a pool or an address.

The controller's error often is one word, such as AddressConflict, and a snapshot does not have it. So the objects are
checked too, in the controller's order (Kube-OVN 1.14 to 1.16, pkg/controller/pod.go and pkg/util/validator.go).
"""

from collections.abc import Iterator, Sequence
from functools import partial

from ko_tui.backend.access.cluster.endpoints import nics_of_pod
from ko_tui.backend.access.kinds.attachments import parse_attachments
from ko_tui.backend.access.kinds.pods import NETWORK_ANNOTATIONS, Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.events import pod_errors
from ko_tui.backend.model.facts.pod_events import awaits_controller
from ko_tui.backend.model.facts.pod_messages import controller_errors, failed_attempt
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.releases import NEWEST_RELEASE
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.subnets.refusals.addresses import AddressRequest
from ko_tui.backend.network.subnets.refusals.annotations import (
    MissingObject,
    invalid_annotations,
    missing_vip,
    unusable_attachments,
)
from ko_tui.backend.network.subnets.refusals.families import (
    FIRST_RELEASE_WITH_FAMILIES,
    unusable_family,
)
from ko_tui.backend.network.subnets.refusals.pools import foreign_pool, namespace_pools, unusable_pools
from ko_tui.backend.network.subnets.refusals.providers import (
    borrowed_subnet,
    is_default_network,
    requested_providers,
)
from ko_tui.backend.network.subnets.refusals.subject import (
    CONFLICT,
    NO_ADDRESS,
    OUT_OF_RANGE,
    PendingPod,
    Refusal,
    find_named,
    requested,
    subnet_names,
)
from ko_tui.backend.network.subnets.refusals.subnets import (
    SubnetNotFound,
    UnreadySubnet,
    full_subnets,
    lacking_subnet,
    pooled_subnet,
    unready_subnets,
)
from ko_tui.ovn.addresses import is_plain_address, parse_networks
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_NO_SWITCH = regex(r'not found logical switch "([^"]+)"')


class Refused(Refusal, frozen=True):
    key = "pod.refused"
    title = N_("kube-ovn-controller cannot set up the pod: {error}")
    advice = N_("Fix the reported error. kube-ovn-controller then sets up the pod automatically.")
    error: str


class RefusedByIpam(Refused, frozen=True):
    """The error is one word, which has several causes."""

    evidence = N_("no cause was found in the objects. {seen}")
    advice = N_(
        "Read the lines before this error: kubectl logs -n {namespace} -l app=kube-ovn-controller --tail=2000"
    )
    errors = (NO_ADDRESS, CONFLICT, OUT_OF_RANGE)
    seen: str


@PendingPod.check_kinds(Pod)
def check_request(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check why the controller has not set up a pod. A full subnet is reported by its own check."""
    is_of_other_cni = model.flags.non_primary_cni_mode and pod.annotations.keys().isdisjoint(
        NETWORK_ANNOTATIONS
    )
    if awaits_controller(pod) and not is_of_other_cni:
        problem = find_refusal(model, subject, pod, *pod_errors(model, pod.key))
        if isinstance(problem, Refusal):
            yield problem


@fact("logs")
def _subnet_error(model: Model, name: str) -> str:
    """Return the last error of the controller about a Subnet, whose status may not have it."""
    return failed_attempt(controller_errors(model.cluster), "subnet", name)


def find_refusal(model: Model, subject: ObjectSubject, pod: Pod, error: str, *context: str) -> Problem | None:
    """Return why the controller does not set up a pod; None if neither its ``error`` nor the objects show a reason.

    The error decides among the reasons in the objects. ``context`` has the errors that led to it.
    Raises UnreadError if it finds none and a read has failed.
    """
    unread = None
    for check in _object_checks(model, subject, pod):
        try:
            if problem := next((item for item in check if not error or _is_confirmed(item, error)), None):
                return problem
        except UnreadError as failure:
            unread = failure
    if error:
        return _refusal_in_error(model, subject, pod, error, context)
    if unread:
        raise unread
    return None


def _is_confirmed(problem: Problem, error: str) -> bool:
    return problem.is_confirmed_by(error) if isinstance(problem, Refusal) else NO_ADDRESS in error


def _refusal_in_error(
    model: Model, subject: ObjectSubject, pod: Pod, error: str, context: Sequence[str]
) -> Refusal:
    subnet = pod.ovn_annotation("logical_switch") if "NoSubnet" in error else ""
    if switch := _NO_SWITCH.search(error):
        subnet = switch[1]
    if subnet:
        why = _subnet_error(model, subnet)
        return UnreadySubnet(subject, subnet, why) if why else SubnetNotFound(subject, subnet, error)
    counts = read_or("", _free_addresses, model, pod)
    logged = tr("Log of kube-ovn-controller: {line}", line=" | ".join(reversed(context))) if context else ""
    refusals = (
        RefusedByIpam(subject, error, logged or counts),
        Refused(subject, error),
    )
    return next(refusal for refusal in refusals if refusal.is_confirmed_by(error))


def _free_addresses(model: Model, pod: Pod) -> str:
    return join(
        "; ",
        (
            tr(
                "Subnet {name} reports {count:,.0f} free IPv{version} addresses",
                name=subnet.name,
                count=count,
                version=network.version,
            )
            for subnet in awaited_subnets(model, pod)
            for network in parse_networks(subnet.spec.cidr_block)[:1]
            if (count := subnet.available_ips(network.version)) is not None
        ),
    )


def awaited_subnets(model: Model, pod: Pod) -> list[Subnet]:
    """Return the subnets of the NICs that have no address yet. Raises UnreadError."""
    providers = (
        name for name in requested_providers(model, pod) if not pod.ovn_annotation("allocated", name)
    )
    names = {name for provider in providers for name in subnet_names(model, pod, provider)}
    return [subnet for subnet in model.objects(Subnet) if subnet.name in names]


def _object_checks(model: Model, subject: ObjectSubject, pod: Pod) -> list[Iterator[Problem]]:
    attachments = [item for key in NETWORK_ANNOTATIONS for item in parse_attachments(pod, key) or ()]
    providers = requested_providers(model, pod)
    return [
        filter(None, (lacking_subnet(model, subject, pod, nic.provider) for nic in nics_of_pod(pod))),
        invalid_annotations(subject, pod, list(providers)),
        unusable_attachments(model, subject, attachments),
        missing_vip(model, subject, pod),
        *(_check_nic(model, subject, pod, provider) for provider in providers),
    ]


def _check_nic(model: Model, subject: ObjectSubject, pod: Pod, provider: str) -> Iterator[Problem]:
    if pod.ovn_annotation("allocated", provider):
        return
    subnets = []
    for name in subnet_names(model, pod, provider):
        if subnet := find_named(model, Subnet, name):
            subnets.append(subnet)
        else:
            yield MissingObject(subject, "Subnet", name, f"{provider}.kubernetes.io/logical_switch")
    if (model.image_release or NEWEST_RELEASE) >= FIRST_RELEASE_WITH_FAMILIES:
        yield from unusable_family(subject, pod, provider, subnets)
    if subnets:
        yield from unready_subnets(model, subject, subnets)
        for problem in _check_allocation(model, subject, pod, provider, subnets):
            yield borrowed_subnet(model, subject, pod, provider) or problem


def _check_allocation(
    model: Model, subject: ObjectSubject, pod: Pod, provider: str, subnets: Sequence[Subnet]
) -> Iterator[Problem]:
    request = partial(AddressRequest, model, subject, pod, subnets)
    pools = pod.ovn_annotation("ip_pool", provider)
    uses_namespace = not pools and is_default_network(pod, provider)
    if uses_namespace:
        yield from namespace_pools(model, subject, pod, subnets)
    if addresses := pod.ovn_annotation("ip_address", provider):
        yield from request(f"{provider}.kubernetes.io/ip_address").check_addresses(addresses)
    else:
        yield from full_subnets(model, subject, subnets)
        annotation = f"{provider}.kubernetes.io/ip_pool"
        if is_plain_address(pools.replace(";", ",").partition(",")[0].strip()):
            yield from request(annotation).check_list(pools)
        elif pools:
            yield from foreign_pool(model, subject, pod, provider)
            yield from unusable_pools(model, subject, pools.split(","), annotation)
        elif not (uses_namespace and requested(model, pod, DEFAULT_PROVIDER, "ip_pool")):
            yield from pooled_subnet(model, subject, subnets[0])
    if mac := pod.ovn_annotation("mac_address", provider):
        yield from request(f"{provider}.kubernetes.io/mac_address").check_unused(mac.lower())
