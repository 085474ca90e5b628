"""Find the VIPs that cannot leave the cluster, because a distributed gateway routes by the pods of each node."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.ports import SWITCH_PORTS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.rows import read_rows
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.gateways.routes import ROUTES
from ko_tui.backend.network.gateways.subnet_gateways import is_in_service
from ko_tui.backend.network.objects.subject import ObjectInCluster, ObjectProblem
from ko_tui.ovn.addresses import canonical_text, in_networks, ip_field, parse_address
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.texts.i18n import N_


class UnroutedVip(ObjectProblem, frozen=True):
    key = "subnet.vip"
    severity = Severity.INFO
    title = N_("A VIP of subnet {name} cannot reach external addresses")
    many = N_("{count} VIPs cannot reach external addresses")
    evidence = N_("VIP {address} is not in any node's routing policy")
    impact = N_("Packets that a pod sends from it to external addresses are dropped.")
    advice = N_("If it needs external access, set gatewayType: centralized: kubectl edit subnet {name}")
    address: str

    @property
    def label(self) -> str:
        return self.address


@ObjectInCluster.check_kinds(Subnet)
def check_vips(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that a routing policy has each VIP of a distributed subnet of the default VPC."""
    is_distributed = subnet.spec.gateway_type == "distributed" and not subnet.spec.vlan
    if is_distributed and subnet.vpc == model.flags.cluster_router and is_in_service(model, subnet):
        vips = _vips_without_policy(model)
        yield from (UnroutedVip(subject, vip) for vip in vips if in_networks(vip, subnet.spec.cidr_block))


@fact(ROUTES)
def _vips_without_policy(model: Model) -> list[str]:
    """Return the extra addresses that port security allows, and that are in no address set of a routing policy."""
    vips: set[str] = set()
    for port in read_rows(
        model, "nb", SWITCH_PORTS, ("addresses", "port_security"), where=("port_security!=[]",)
    ):
        own = _addresses(port, "addresses")
        allowed = _addresses(port, "port_security")
        # If an own address is not allowed, one of the two columns is wrong in that IP family.
        wrong = set(map(ip_field, filter(parse_address, own - allowed)))
        vips.update(vip for vip in filter(parse_address, allowed - own) if ip_field(vip) not in wrong)
    if vips:
        for address_set in read_rows(model, "sb", "Address_Set", ("addresses",)):
            vips.difference_update(map(canonical_text, many(address_set["addresses"])))
    return sorted(vips)


def _addresses(port: Row, column: str) -> set[str]:
    return set(" ".join(many(port[column])).split())
