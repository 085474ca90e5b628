"""The VPCs and subnets of a status with their use, from the objects that its checks have listed."""

from collections.abc import Collection, Sequence

from msgspec import Struct

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or


class SubnetUse(Struct, frozen=True):
    """A subnet. ``cidr``, ``used`` and ``free`` are of its family with the fewest free addresses.

    The counts are None if its status has none. ``vpc`` is "" if it is not connected to the router of a VPC.
    """

    name: str
    vpc: str
    cidr: str
    used: int | None = None
    free: int | None = None
    vlan: str = ""  # the name of its Vlan
    vlan_id: int | None = None
    is_dual_stack: bool = False
    is_in_ovn: bool = True  # otherwise Kube-OVN only assigns its addresses
    is_join: bool = False
    has_snat: bool = False

    @property
    def share(self) -> float:
        """The used part of its addresses, from 0 to 1."""
        return self.used / (self.used + self.free) if self.used and self.free is not None else 0.0


class NetworkUse(Struct, frozen=True):
    """The names of the VPCs, and all subnets. Both are sorted by name."""

    vpcs: Sequence[str] = ()
    subnets: Sequence[SubnetUse] = ()


def network_use(model: Model) -> NetworkUse | None:
    """Return the VPCs and subnets of a model; None if it has not listed the subnets. Nothing is read."""
    subnets = _listed(model, Subnet)
    if subnets is None:
        return None
    vlan_ids = {vlan.name: vlan.spec.id for vlan in _listed(model, Vlan) or ()}
    uses = [_subnet_use(each, vlan_ids.get(each.spec.vlan), model.flags.node_switch) for each in subnets]
    vpcs = {*(vpc.name for vpc in _listed(model, Vpc) or ()), *(use.vpc for use in uses if use.vpc)}
    return NetworkUse(sorted(vpcs), sorted(uses, key=lambda use: use.name))


def _listed[T: TypedObject](model: Model, kind: type[T]) -> Collection[T] | None:
    return read_or(None, model.objects, kind) if kind.kind in model.kinds else None


def _subnet_use(subnet: Subnet, vlan_id: int | None, join_subnet: str) -> SubnetUse:
    families = {6 if ":" in cidr else 4: cidr for cidr in subnet.cidrs}
    free = {family: count for family in families if (count := subnet.available_ips(family)) is not None}
    family = min(free, key=free.__getitem__, default=next(iter(families), 4))
    is_in_ovn = subnet.provider.rpartition(".")[2] == DEFAULT_PROVIDER
    return SubnetUse(
        subnet.name,
        subnet.vpc if subnet.is_routed and is_in_ovn else "",
        families.get(family, ""),
        _count(subnet.used_ips(family)),
        _count(free.get(family)),
        subnet.spec.vlan,
        vlan_id,
        is_dual_stack=len(families) > 1,
        is_in_ovn=is_in_ovn,
        is_join=subnet.name == join_subnet,
        has_snat=subnet.spec.nat_outgoing,
    )


def _count(reported: float | None) -> int | None:
    """Return a count of addresses; None for one that no subnet can have."""
    return int(reported) if reported is not None and 0 <= reported <= 2**128 else None
