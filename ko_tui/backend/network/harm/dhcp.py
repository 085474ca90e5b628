"""Find a port whose DHCP request gets no offer, or an offer with the wrong gateway."""

from collections.abc import Iterator
from itertools import islice

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.harm.connections import Connection, address_end
from ko_tui.backend.network.harm.ends import PER_SWITCH
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.harm.simulation import Passage
from ko_tui.ovn.language.lexer import ip6
from ko_tui.ovn.packet import Protocol, link_local
from ko_tui.ovn.simulate.southbound import parse_mac
from ko_tui.texts.i18n import tr


def dhcp_harm(search: Search, difference: Difference) -> Iterator[str]:
    """Yield the failing requests of the pods that a difference concerns, if their Subnet has DHCP."""
    nics = sorted(search.ends.working(search.ends.of_pods(difference.affected)), key=lambda nic: not nic.vm)
    for nic in islice((nic for nic in nics if _has_dhcp(search, nic)), PER_SWITCH):
        for request in _requests(nic):
            passage, *_ = search.flows.send(request)
            if not passage.is_unknown and bool(passage.filtered_on) == (difference.table == "ACL"):
                yield from _reply_harm(passage, difference)


def _requests(nic: Endpoint) -> Iterator[Connection]:
    """Yield the first packet of a client in each IP family of a NIC (RFC 2131, RFC 8415)."""
    servers = address_end("")
    if nic.ip(4):
        yield Connection(nic, "0.0.0.0", servers, "255.255.255.255", Protocol.UDP, 67, 68)
    if nic.ip(6):
        yield Connection(
            nic, ip6(link_local(parse_mac(nic.mac) or 0)), servers, "ff02::1:2", Protocol.UDP, 547, 546
        )


def _reply_harm(passage: Passage, difference: Difference) -> Iterator[str]:
    nic = passage.connection.sender
    family = passage.connection.family
    actions = (step.flow.actions_text for step in passage.steps if step.flow)
    offer = next((text for text in actions if "put_dhcp" in text), "")
    if not offer or not any(each.port.name == nic.lsp for each in passage.arrivals):
        yield tr("The DHCPv{family} request of {pod} gets no reply", family=family, pod=nic.display_key)
    elif (
        family == 4 and difference.column == "options:router" and f"router = {nic.first_gateway}" not in offer
    ):
        yield tr("The DHCP reply to {pod} lacks its gateway", pod=nic.display_key)


def _has_dhcp(search: Search, nic: Endpoint) -> bool:
    subnet = search.model.object(Subnet, nic.switch)
    return subnet is not None and subnet.spec.enable_dhcp
