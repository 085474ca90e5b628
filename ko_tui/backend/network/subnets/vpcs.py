"""Check that subnets which can reach each other do not overlap, and that a peering has both sides."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.objects.subject import (
    OBJECT_DELAY,
    ObjectInCluster,
    ObjectProblem,
    ObjectSettings,
)
from ko_tui.ovn.addresses import parse_networks
from ko_tui.texts.i18n import N_, abbreviate

MAX_OVERLAPS_NAMED = 3


class SubnetsOverlap(ObjectProblem, frozen=True):
    key = "overlap.subnet"
    title = N_("Subnet {name} overlaps {others} in the same VPC")
    many = N_("{count} subnets overlap others in the same VPC")
    impact = N_("Routes are ambiguous.")
    advice = N_("Choose another CIDR, or put it in another VPC.")
    others: str


class PeersOverlap(ObjectProblem, frozen=True):
    """Routes can be limited to the other subnets, so the peering may work as intended."""

    key = "overlap.peer"
    severity = Severity.INFO
    title = N_("VPC {name} overlaps its peer {remote}")
    many = N_("{count} VPCs overlap their peers")
    impact = N_("The subnets that overlap cannot use the peering.")
    remote: str


class OneWayPeering(ObjectProblem, frozen=True):
    key = "peering.one_way"
    delay = OBJECT_DELAY
    title = N_("VPC {remote} has no peering back to {name}")
    many = N_("{count} VPCs have a peering that the other side lacks")
    impact = N_("The peering carries no traffic.")
    advice = N_("Add it to spec.vpcPeerings: kubectl edit vpc {remote}")
    remote: str


@ObjectInCluster.check_kinds(Subnet)
def check_overlaps(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that no other subnet of its VPC has its addresses. A subnet that was refused is reported as not ready."""
    others = _overlapping_subnets(model).get(subnet.name, ())
    names = sorted({other.name for other in others if other.vpc == subnet.vpc and _is_routed(model, other)})
    if names and _is_routed(model, subnet):
        yield SubnetsOverlap(subject, abbreviate(names, MAX_OVERLAPS_NAMED))


def _is_routed(model: Model, subnet: Subnet) -> bool:
    """Return whether the router of its VPC is meant to have a port in a subnet."""
    is_in_ovn = subnet.provider.endswith(DEFAULT_PROVIDER)
    has_router = not subnet.spec.vlan or subnet.spec.logical_gateway
    return is_in_ovn and has_router and not subnet.failed_condition and is_established(model, subnet)


@ObjectSettings.check_kinds(Vpc)
def check_peerings(model: Model, subject: ObjectSubject, vpc: Vpc) -> Iterator[Problem]:
    """Check each peering whose other VPC exists."""
    for peering in vpc.spec.vpc_peerings:
        remote = model.object(Vpc, peering.remote_vpc)
        if remote is None:
            continue
        if all(back.remote_vpc != vpc.name for back in remote.spec.vpc_peerings):
            yield OneWayPeering(subject, remote.name)
        if remote.name in overlapping_vpcs(model).get(vpc.name, ()):
            yield PeersOverlap(subject, remote.name)


@derived
def overlapping_vpcs(model: Model) -> Mapping[str, set[str]]:
    """Return the other VPCs that share addresses with each VPC. Raises UnreadError."""
    vpcs = defaultdict[str, set[str]](set)
    for subnet in model.objects(Subnet):
        others = _overlapping_subnets(model).get(subnet.name, ())
        vpcs[subnet.vpc].update(other.vpc for other in others if other.vpc != subnet.vpc)
    return vpcs


@derived
def _overlapping_subnets(model: Model) -> Mapping[str, Sequence[Subnet]]:
    networks = [
        (network, subnet)
        for subnet in model.objects(Subnet)
        for network in parse_networks(subnet.spec.cidr_block)
    ]
    networks.sort(key=lambda entry: (entry[0].version, entry[0]))
    overlaps = defaultdict(list)
    for position, (network, subnet) in enumerate(networks):
        for later, other in networks[position + 1 :]:
            if later.network_address not in network:
                break
            if other is not subnet:
                overlaps[subnet.name].append(other)
                overlaps[other.name].append(subnet)
    return overlaps
