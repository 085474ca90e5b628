"""Find the addresses that an object sends packets to, and that no port has."""

from collections.abc import Hashable, Iterator

import msgspec

from ko_tui.backend.access.kinds.base import NatRuleObject, TypedObject
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.access.kinds.registry import kinds_of
from ko_tui.backend.access.kinds.services import BalancerRule, Service, SwitchLBRule
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.ports import SWITCH_PORTS, all_bindings, nic_of_port
from ko_tui.backend.model.model import NORTHBOUND, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.rows import read_rows
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.network.difference import northbound_history
from ko_tui.backend.network.objects.subject import OBJECT_DELAY, ObjectProblem, ObjectSettings
from ko_tui.backend.network.policies.written_rows.targets import pods_with_address
from ko_tui.backend.network.services.backends import backends_in
from ko_tui.backend.network.services.endpoints import service_slices
from ko_tui.ovn.addresses import canonical_text, in_networks, is_plain_address, split_list
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_WORD = regex(r"[\w.:-]+")


class UnownedAddress(ObjectProblem, frozen=True):
    key = "object.address"
    delay = OBJECT_DELAY
    verb = "edit"
    title = N_("{kind} {name} sends packets to {address}, which no port has")
    many = N_("Objects of kind {kind} send packets to {count} addresses that no port has")
    evidence = "{seen}"
    impact = N_("These packets are lost, unless a pod has added it as a second address.")
    advice = N_("Correct that field, or give the pod a fixed address: {command}")
    field: str
    address: str
    subnet: str
    seen: str

    @property
    def label(self) -> str:
        return f"{self.subject.name} {self.address}"

    @property
    def group(self) -> Hashable:
        return self.key, self.subject.kind


class UnownedEndpoint(UnownedAddress, frozen=True):
    verb = ""
    advice = N_("Correct the EndpointSlice of that Service, or give the pod a fixed address.")


@ObjectSettings.check_kinds(Vpc, Service, *kinds_of(BalancerRule).values(), *kinds_of(NatRuleObject).values())
def check_addresses(model: Model, subject: ObjectSubject, item: TypedObject) -> Iterator[Problem]:
    """Check that a port has each address in an overlay subnet. If the VPC is not known, any such subnet will do."""
    vpc = item.name if isinstance(item, Vpc) else item.vpc
    addresses = _addresses(model, item) if is_established(model, item) else {}
    for address, field in addresses.items():
        subnets = [
            subnet
            for subnet in model.objects(Subnet)
            if vpc in ("", subnet.vpc) and in_networks(address, subnet.spec.cidr_block)
        ]
        if subnets and all(_is_unowned(model, subnet, address) for subnet in subnets):
            name = subnets[0].name
            seen = (
                tr("{field} is in subnet {subnet}", field=field, subnet=name),
                former_owner(model, name, address),
            )
            problem = UnownedEndpoint if isinstance(item, Service) else UnownedAddress
            yield problem(subject, field, address, name, join("; ", filter(None, seen)))


def _addresses(model: Model, item: TypedObject) -> dict[str, str]:
    """Return the next hops, endpoints or NAT targets of an object, each with its field."""
    if isinstance(item, Service):
        is_by_hand = not (item.selector or item.rule_vips)
        slices = service_slices(model.cluster, item.namespace, item.name) if is_by_hand else ()
        return {backend.address: backend.address for backend in backends_in(slices) if backend.ready}
    fields: dict[str, str] = {}
    if isinstance(item, Vpc):
        fields |= {f"staticRoutes[{n}]": each.next_hop for n, each in enumerate(item.spec.static_routes)}
        fields |= {f"policyRoutes[{n}]": each.next_hop for n, each in enumerate(item.spec.policy_routes)}
    elif isinstance(item, BalancerRule):
        fields["endpoints"] = ",".join(item.spec.endpoints)
    else:
        fields |= {name: str(item.raw.spec.get(name)) for name in ("internalIp", "v4Ip", "v6Ip")}
    return {
        canonical_text(address): f"spec.{field}"
        for field, value in fields.items()
        for address in filter(is_plain_address, split_list(value))
    }


def _is_unowned(model: Model, subnet: Subnet, address: str) -> bool:
    """Return False if a port, pod, Vip or load balancer has the address, or if a port has replied to ARP for it."""
    bindings = all_bindings(model)
    link = bindings.ports.get(f"{subnet.name}-{subnet.vpc}")
    if subnet.spec.vlan or link is None or bindings.owners(link.name, address):
        return False
    if any(
        pod.ovn_annotation("logical_switch") == subnet.name and not pod.has_ended
        for pod in pods_with_address(model, address)
    ):
        return False  # the checks of that pod's port report it
    reserved = [each for vip in read_if_available((), model.objects, Vip) for each in vip.addresses]
    reserved += (rule.spec.vip for rule in read_if_available((), model.objects, SwitchLBRule))
    macs = _learned_macs(model, address)
    return not in_networks(address, ",".join(reserved)) and not any(
        port.any_address or port.mac in macs or address in port.addresses
        for port in bindings.ports.values()
        if port.datapath == link.datapath
    )


@fact("MAC_Binding")
def _learned_macs(model: Model, address: str) -> set[str]:
    return {
        row["mac"] for row in read_rows(model, "sb", "MAC_Binding", ("ip", "mac"), where=(f'ip="{address}"',))
    }


def former_owner(model: Model, switch: str, address: str) -> str:
    """Return a phrase on the pod that last had an address, if the northbound log shows one; else ""."""
    port = read_or("", _former_port, model, switch, address)
    nic = read_or(None, nic_of_port, model, port) if port else None
    if nic and nic.ips:
        text = N_("{address} belonged to {pod}, which now has {addresses}")
        return tr(text, address=address, pod=nic.display_key, addresses=", ".join(nic.ips))
    return port and tr("{address} belonged to the deleted port {port}", address=address, port=port)


@fact(NORTHBOUND)
def _former_port(model: Model, switch: str, address: str) -> str:
    history = northbound_history(model.cluster)
    if history is None:
        return ""
    rows = list(history.begin.table(SWITCH_PORTS).containing(address))
    written = (bytes(row) for each in history.transactions for _, _, row in each.rows([SWITCH_PORTS]))
    rows += (msgspec.json.decode(row) for row in written if address.encode() in row)
    words = ((row.get("name", ""), set(_WORD.findall(str(row)))) for row in reversed(rows))
    return next((name for name, found in words if {switch, address} <= found), "")
