"""The rows of a history, with the objects and addresses that name what changed."""

import ipaddress
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property

from msgspec.structs import replace

from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.objects import BALANCER_OWNERS, load_balancer_object
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import host_of

RuleLookup = Callable[[str], Mapping[str, ObjectRef]]
"""Returns NAT rules by ``EXTERNAL INTERNAL`` address, SwitchLBRules by their VIP, or Vips by ``NAMESPACE/NAME``."""

_NAT_KINDS = {"dnat_and_snat": "OvnFip", "snat": "OvnSnatRule"}


def no_rules(kind: str) -> Mapping[str, ObjectRef]:
    """Return no objects."""
    return {}


class HistoryRows(NbRows):
    """Every version of each row, so that the owners of deleted rows can be found. ``services`` are by address."""

    def __init__(
        self, fetch: Callable[[str], Iterable[Row]], services: Mapping[str, ObjectRef], rules: RuleLookup
    ) -> None:
        super().__init__(fetch)
        self._services = services
        self._rules = rules

    def nat_rule_of(self, nat: NbRow) -> ObjectRef | None:
        kind = _NAT_KINDS.get(nat.text("type"))
        return self._rules(kind).get(f"{nat.text('external_ip')} {nat.text('logical_ip')}") if kind else None

    def is_of_vip(self, port: NbRow) -> bool:
        is_listed = port.mapping("external_ids").get("pod") in self._rules("Vip")
        return is_listed or any(map(super().is_of_vip, self.by_prefix(port.table, port.uuid)))

    def vip_owner(self, vip: str, balancer_owner: ObjectRef | None) -> ObjectRef | None:
        """OVN does not keep the name of a deleted Service, so in a load balancer of a Vpc the address is its name."""
        address = host_of(vip)
        if balancer_owner is not None and balancer_owner.kind in BALANCER_OWNERS.values():
            return balancer_owner
        if (
            known := self._services.get(vip)
            or self._services.get(address)
            or self._rules("SwitchLBRule").get(address)
        ):
            return known
        # A cluster always has a Service, unless they cannot be read.
        if balancer_owner is None or balancer_owner.kind != "Vpc" or not self._services:
            return balancer_owner
        is_of_rule = address in self._checked_addresses and balancer_owner.name not in self._balancing_routers
        return ObjectRef("SwitchLBRule" if is_of_rule else "Service", address)

    def subject_of(self, row: NbRow, vip: str = "") -> ObjectRef:
        """Return what a change of a row, or of its ``vip``, is listed under: its owner, else the row itself."""
        reference = describe_row(row, self)
        owner = self.vip_owner(vip, reference.owner) if vip else reference.owner
        return replace(owner, owner=None) if owner else reference

    def subnet_with(self, cidr: str) -> ObjectRef | None:
        """Return the Subnet that is or was connected to a router with this network."""
        return self._subnets_by_network.get(cidr)

    def port_at(self, address: str) -> NbRow | None:
        """Return the switch port with an address; None if no port or several ports have had it."""
        return self._ports_by_address.get(address)

    @cached_property
    def _balancing_routers(self) -> set[str]:
        """The routers that have had a RouterLBRule. There, only the Service of a rule is certain."""
        return {
            router.text("name")
            for balancer in self.of_table("Load_Balancer")
            if load_balancer_object(balancer.text("name"))
            for router in self.referring("Logical_Router", "load_balancer", balancer.uuid)
        }

    @cached_property
    def _checked_addresses(self) -> set[str]:
        """The VIPs with a health check. Kube-OVN writes one only for those of SwitchLBRules and RouterLBRules."""
        return {host_of(row.text("vip")) for row in self.of_table("Load_Balancer_Health_Check")}

    @cached_property
    def _subnets_by_network(self) -> dict[str, ObjectRef]:
        return {
            _network(gateway): ObjectRef("Subnet", switch)
            for port in self.of_table("Logical_Router_Port")
            if (switch := self.switch_of(port))
            for gateway in port.references("networks")
        }

    @cached_property
    def _ports_by_address(self) -> dict[str, NbRow | None]:
        """The last version of the port with each address; None if ports of several names have had it."""
        ports: dict[str, NbRow | None] = {}
        for port in self.of_table("Logical_Switch_Port"):
            for address in " ".join(port.references("addresses")).split():
                earlier = ports.get(address, port)
                is_only = earlier is not None and earlier.text("name") == port.text("name")
                ports[address] = port if is_only else None
        return ports


def _network(gateway: str) -> str:
    try:
        return str(ipaddress.ip_interface(gateway).network)
    except ValueError:
        return gateway
