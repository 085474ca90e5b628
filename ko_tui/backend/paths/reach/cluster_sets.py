"""The connections of a cluster as sets. Importing this module loads the engine, which a single trace does not need."""

import threading
from collections.abc import Sequence

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.simulator import load_simulator
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError, PhysicalMacError, choose_mac
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.addresses import EXAMPLE_ADDRESS, is_plain_address, parse_networks, split_addresses
from ko_tui.ovn.sets.connections import ConnectionSets
from ko_tui.ovn.sets.hosts import Hosts, Link, Sender
from ko_tui.ovn.simulate.options import ASSUMED_MAC

_LOCK = threading.Lock()


class _LastSets(dict[int, ConnectionSets]):
    """The connections that were last evaluated, by IP family."""


def connection_sets(cluster: Cluster, roster: Roster, family: int) -> ConnectionSets:
    """Return the connections of a roster's senders, which keep their numbers. Raises KoError.

    The cluster keeps the result: after a change of the flows, only what that affects is evaluated again.
    """
    simulator = load_simulator(cluster).value
    hosts = Hosts(family, senders_of(cluster, roster.senders, family), _destinations(roster, family))
    last = session_state(cluster, _LastSets)
    with _LOCK:
        sets = last.get(family)
        if sets is None or sets.hosts != hosts:
            sets = ConnectionSets(simulator, hosts, checkpoint=check_cancelled)
        elif sets.network.index is not simulator.index:
            sets = sets.updated(simulator)
        last[family] = sets
    return sets


def senders_of(cluster: Cluster, endpoints: Sequence[Endpoint], family: int) -> list[Sender]:
    """Return endpoints as senders, with the next hops that a trace would choose. Raises ClusterError.

    One more sender stands for the clients outside whose packets a node forwards.
    """
    links: dict[tuple[str, ...], Link] = {}
    senders = []
    for endpoint in endpoints:
        addresses = _of_family(endpoint.ips, family)
        place = endpoint.vpc, endpoint.switch, endpoint.cidr, endpoint.gateway
        if addresses and place not in links:
            networks = (str(each) for each in parse_networks(endpoint.cidr) if each.version == family)
            links[place] = Link(",".join(networks), _gateway_mac(cluster, endpoint, family))
        senders.append(Sender(endpoint.lsp, endpoint.mac, addresses, links.get(place, Link())))
    nodes = [
        each for each, end in zip(senders, endpoints, strict=True) if end.kind == "node" and each.addresses
    ]
    return [*senders, *(node._replace(addresses=(), is_outside=True) for node in nodes[:1])]


@background_work()  # sends no ARP request
def _gateway_mac(cluster: Cluster, sender: Endpoint, family: int) -> str:
    address = EXAMPLE_ADDRESS[family]
    outside = Endpoint("address", address, ips=(address,))
    try:
        return choose_mac(cluster, TraceRequest(sender.key, address), sender, outside, address).mac
    except PhysicalMacError:
        return ASSUMED_MAC
    except NoDestinationMacError:
        return ""


def _destinations(roster: Roster, family: int) -> Sequence[str]:
    """Return the addresses of the senders, their gateways, and the Services, each near those of its pods."""
    first_of = {sender.namespace: number for number, sender in enumerate(roster.senders)}
    services = [endpoint for endpoint in roster.endpoints.values() if endpoint.kind == "service"]
    services.sort(key=lambda service: (first_of.get(service.namespace, 0), service.key))
    addresses = [address for endpoint in (*roster.senders, *services) for address in endpoint.ips]
    gateways = dict.fromkeys(sender.gateway for sender in roster.senders)
    addresses += (address for gateway in gateways for address in split_addresses(gateway))
    return _of_family(list(dict.fromkeys(addresses)), family)


def _of_family(addresses: Sequence[str], family: int) -> tuple[str, ...]:
    return tuple(
        address for address in addresses if (":" in address) == (family == 6) and is_plain_address(address)
    )
