"""Check the IP family that a NIC requests. Source: Kube-OVN 1.17, pkg/util/validator.go and pkg/controller/pod.go."""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.network.subnets.refusals.annotations import InvalidAnnotation
from ko_tui.ovn.addresses import split_list
from ko_tui.texts.i18n import N_, tr

FIRST_RELEASE_WITH_FAMILIES = (1, 17)


class FamilyMismatch(InvalidAnnotation, frozen=True):
    title = N_("Annotation {name} requests an IP family that the pod cannot get")
    errors = ("does not match {name}", "requested ip family")


def in_requested_family(pod: Pod, provider: str, addresses: Sequence[str]) -> list[str]:
    """Return the addresses or CIDRs of the family that a NIC requests; all of them if it requests none."""
    family = pod.ovn_annotation("ip_family", provider)
    return [address for address in addresses if family in ("", "ipv6" if ":" in address else "ipv4")]


def unusable_family(
    subject: ObjectSubject, pod: Pod, provider: str, subnets: Sequence[Subnet]
) -> Iterator[InvalidAnnotation]:
    """Yield a family that is misspelled, differs from that of a fixed address, or is in none of the subnets."""
    name = f"{provider}.kubernetes.io/ip_family"
    family = pod.ovn_annotation("ip_family", provider)
    fixed = split_list(pod.ovn_annotation("ip_address", provider))
    cidrs = [cidr for subnet in subnets for cidr in subnet.cidrs]
    if family not in ("", "ipv4", "ipv6"):
        yield InvalidAnnotation(subject, name, family, tr("Use ipv4 or ipv6, in lower case."))
    elif len(in_requested_family(pod, provider, fixed)) < len(fixed):
        seen = tr("{family}, but its fixed address is {addresses}", family=family, addresses=",".join(fixed))
        yield FamilyMismatch(subject, name, seen, tr("Correct the address, or remove the annotation."))
    elif cidrs and not in_requested_family(pod, provider, cidrs):
        seen = tr("{family}, but its subnet has only {cidrs}", family=family, cidrs=",".join(cidrs))
        yield FamilyMismatch(
            subject, name, seen, tr("Use a subnet with that family, or remove the annotation.")
        )
