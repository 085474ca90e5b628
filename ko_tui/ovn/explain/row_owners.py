"""Find the Kubernetes object whose change made Kube-OVN write a northbound row.

A trace names the object that contains a row, such as the Vpc of a router port. A history names the object that the row
comes and goes with, such as the Subnet. Source: the rows that kube-ovn-controller 1.14 to 1.16 writes.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Mapping
from functools import cached_property

from msgspec.structs import replace

from ko_tui.ovn.explain.northbound import NbRow, NbRows, describe_row
from ko_tui.ovn.object_ref import ObjectRef

RuleLookup = Callable[[str], Mapping[str, ObjectRef]]
"""Returns the objects of a kind of NAT rule by ``EXTERNAL INTERNAL`` address, or the SwitchLBRules by their VIP."""

_NAT_KINDS = {"dnat_and_snat": "OvnFip", "snat": "OvnSnatRule"}
_KINDS_BY_EXTERNAL_ID = {"vpc-egress-gateway": "VpcEgressGateway", "ippool": "IPPool"}


def no_rules(kind: str) -> Mapping[str, ObjectRef]:
    """Return no objects."""
    return {}


class RowOwners:
    """The owners of rows. ``rows`` has every version of each row, and ``services`` are by address."""

    def __init__(self, rows: NbRows, services: Mapping[str, ObjectRef], rules: RuleLookup = no_rules) -> None:
        self.rows = rows
        self._services = services
        self._rules = rules

    def of_row(self, row: NbRow) -> ObjectRef:
        """Return the owner of a row; the row itself if it has none."""
        if owner := _labelled_owner(row) or self._creator(row):
            return owner
        reference = describe_row(row, self.rows)
        return self._with_real_name(reference.owner) if reference.owner else reference

    def of_vip(self, address: str, balancer: NbRow) -> ObjectRef:
        """Return the Service or SwitchLBRule with an address, else the owner of its load balancer.

        OVN does not keep the name of one that was deleted, so in the load balancers of a Vpc the address is its name.
        """
        if known := self._services.get(address) or self._rules("SwitchLBRule").get(address):
            return known
        owner = self.of_row(balancer)
        if (
            owner.kind != "Vpc" or not self._services
        ):  # a cluster always has a Service, unless it cannot be read
            return owner
        return ObjectRef("SwitchLBRule" if address in self._checked_addresses else "Service", address)

    def of_network(self, cidr: str) -> ObjectRef | None:
        """Return the Subnet that is or was connected to a router with this network."""
        return self._subnets_by_network.get(cidr)

    def port_at(self, address: str) -> NbRow | None:
        """Return the switch port with an address; None if no port or several ports have had it."""
        return self._ports_by_address.get(address)

    def switch_of(self, router_port: NbRow) -> str:
        """Return the name of the switch that a router port connects to; "" if there is none."""
        return self._switches_by_router_port.get(router_port.text("name"), "")

    def _creator(self, row: NbRow) -> ObjectRef | None:
        match row.table:
            case "Port_Group":
                return _subnet(_subnet_of_group(row))
            case "Logical_Switch_Port":
                return self._switch_port_owner(row)
            case "Logical_Router_Port":
                return self._router_port_owner(row)
            case "Gateway_Chassis":
                return self._owner_of_parent("Logical_Router_Port", "gateway_chassis", row)
            case "Logical_Router_Static_Route":
                return self._source_route_owner(row)
            case "NAT":
                rules = self._rules(_NAT_KINDS[row.text("type")]) if row.text("type") in _NAT_KINDS else {}
                return rules.get(f"{row.text('external_ip')} {row.text('logical_ip')}")
            case "Load_Balancer":
                return self._dnat_rule(row)
            case "Load_Balancer_Health_Check":
                balancers = self.rows.referring("Load_Balancer", "health_check", row.uuid)
                return self.of_vip(without_port(row.text("vip")), balancers[0]) if balancers else None
        return None

    def _owner_of_parent(self, table: str, column: str, row: NbRow) -> ObjectRef | None:
        parents = self.rows.referring(table, column, row.uuid)
        return self.of_row(parents[0]) if parents else None

    def _switch_port_owner(self, port: NbRow) -> ObjectRef | None:
        switch = port.mapping("external_ids").get("ls", "")
        if port.text("type") == "virtual" and switch:
            is_of_subnet = port.text("name").startswith(f"{switch}-vip-")
            return _subnet(switch) if is_of_subnet else ObjectRef("Vip", port.text("name"))
        if peer := port.mapping("options").get("router-port"):
            peers = self.rows.by_text("Logical_Router_Port", "name", peer)
            return self.of_row(peers[0]) if peers else None
        return None

    def _router_port_owner(self, port: NbRow) -> ObjectRef | None:
        """Return the Subnet of a router port. A port with gateway nodes is how a Vpc reaches an external Subnet."""
        versions = self.rows.by_prefix(port.table, port.uuid)
        is_external = any(
            version.references("gateway_chassis") or version.references("ha_chassis_group")
            for version in versions
        )
        return None if is_external else _subnet(self.switch_of(port))

    def _source_route_owner(self, route: NbRow) -> ObjectRef | None:
        """Return the Subnet of a source route to its own gateway, which custom VPCs have since Kube-OVN 1.15."""
        if route.text("policy") != "src-ip":
            return None
        gateway = f"{route.text('nexthop')}/{route.text('ip_prefix').partition('/')[2]}"
        ports = self.rows.referring("Logical_Router_Port", "networks", gateway)
        routers = self.rows.referring("Logical_Router", "static_routes", route.uuid)
        own = {uuid for router in routers for uuid in router.references("ports")}
        return next((_subnet(self.switch_of(port)) for port in ports if port.uuid in own), None)

    def _dnat_rule(self, balancer: NbRow) -> ObjectRef | None:
        """Return the OvnDnatRule that a load balancer is named after. Kube-OVN's other ones belong to a Vpc."""
        is_of_kube_ovn = balancer.mapping("external_ids").get("vendor") == "kube-ovn"
        is_of_vpc = describe_row(balancer, self.rows).owner is not None
        return ObjectRef("OvnDnatRule", balancer.text("name")) if is_of_kube_ovn and not is_of_vpc else None

    def _with_real_name(self, owner: ObjectRef) -> ObjectRef:
        """Return a policy with the name of its object. Most rows have it in a changed form, but one has it as it is."""
        if owner.kind == "ClusterNetworkPolicy":
            return replace(owner, name=self._cluster_policy_names.get(owner.name, owner.name))
        if owner.kind == "NetworkPolicy" and owner.name.startswith("np") and owner.name[2:3].isdecimal():
            unprefixed = replace(owner, name=owner.name.removeprefix("np"))
            return unprefixed if self.rows.by_text("ACL", "name", unprefixed.path) else owner
        return owner

    @cached_property
    def _checked_addresses(self) -> set[str]:
        """The VIPs with a health check. Kube-OVN writes one only for those of SwitchLBRules."""
        return {without_port(row.text("vip")) for row in self.rows.of_table("Load_Balancer_Health_Check")}

    @cached_property
    def _cluster_policy_names(self) -> dict[str, str]:
        paths = (row.mapping("external_ids").get("cnp", "") for row in self.rows.of_table("Address_Set"))
        names = {path.partition("/")[0] for path in paths if path}
        return {prefix + name.replace("-", "."): name for name in names for prefix in ("", "cnp")}

    @cached_property
    def _switches_by_router_port(self) -> dict[str, str]:
        return {
            peer: port.mapping("external_ids").get("ls", "")
            for port in self.rows.by_text("Logical_Switch_Port", "type", "router")
            if (peer := port.mapping("options").get("router-port"))
        }

    @cached_property
    def _subnets_by_network(self) -> dict[str, ObjectRef | None]:
        return {
            _network(gateway): _subnet(self.switch_of(port))
            for port in self.rows.of_table("Logical_Router_Port")
            for gateway in port.references("networks")
        }

    @cached_property
    def _ports_by_address(self) -> dict[str, NbRow | None]:
        """The last version of the port with each address; None if ports of several names have had it."""
        ports: dict[str, NbRow | None] = {}
        for port in self.rows.of_table("Logical_Switch_Port"):
            for address in " ".join(port.references("addresses")).split():
                earlier = ports.get(address, port)
                is_only = earlier is not None and earlier.text("name") == port.text("name")
                ports[address] = port if is_only else None
        return ports


def without_port(endpoint: str) -> str:
    """Return the address of ``10.0.0.1:80`` or ``[fd00::1]:80``."""
    return endpoint.rpartition(":")[0].strip("[]")


def _labelled_owner(row: NbRow) -> ObjectRef | None:
    external_ids = row.mapping("external_ids")
    for key, kind in _KINDS_BY_EXTERNAL_ID.items():
        if path := external_ids.get(key):
            namespace, _, name = path.rpartition("/")
            return ObjectRef(kind, name, namespace=namespace)
    return None


def _subnet_of_group(port_group: NbRow) -> str:
    """Return the Subnet of a port group for its distributed gateway on one node, or for its link to the overlay."""
    external_ids = port_group.mapping("external_ids")
    return external_ids.get("subnet") or external_ids.get("ls", "")


def _subnet(name: str) -> ObjectRef | None:
    return ObjectRef("Subnet", name) if name else None


def _network(gateway: str) -> str:
    try:
        return str(ipaddress.ip_interface(gateway).network)
    except ValueError:
        return gateway
