"""The capture filter that selects the packets of one connection."""

from collections.abc import Iterable, Sequence

from ko_tui.backend.commands.follow.model import ENOUGH, PathCapture
from ko_tui.backend.commands.follow.prediction import unresolved_next_hop
from ko_tui.backend.commands.follow.sampling import SampleRate
from ko_tui.ovn.packet import PORT_PROTOCOLS

_ICMP_ERRORS = "icmp[0] = 3 or (icmp6 and ip6[40] < 128)"  # RFC 792, RFC 4443


def capture_filter(
    paths: Sequence[PathCapture], first_probe_port: int = 0, rate: SampleRate | None = None
) -> tuple[str, ...]:
    """Return the words of a pcap-filter(7) expression for a connection, both plain and inside a Geneve tunnel.

    It excludes other clients where it can, since their packets would fill the captures. With ``first_probe_port`` it
    also excludes the client's own connections. ``rate`` samples the packets.
    """
    condition = _any_host(address for path in paths for address in path.target_addresses())
    # Only outside of the cluster can the client's address and port be translated.
    if all(map(_stays_in_cluster, paths)):
        clients = _any_host(address for path in paths for address in path.source_addresses())
        condition = f"{clients} and {condition} and {_transport(paths, first_probe_port, rate)}"
    else:
        condition = f"{condition} and {_transport(paths, 0, rate)}"
    next_hop = unresolved_next_hop(paths[0].result)
    arp = f"(arp and host {next_hop}) or " if next_hop and ":" not in next_hop else ""
    # "geneve" must come last: it shifts the offsets of everything after it.
    return tuple(f"({condition}) or {arp}(geneve and {condition})".split())


def _transport(paths: Sequence[PathCapture], first_probe_port: int, rate: SampleRate | None) -> str:
    packet = paths[0].packet
    if packet.protocol not in PORT_PROTOCOLS:
        return rate.condition(packet) if rate else "(icmp or icmp6)"
    ports = sorted({port for path in paths for port in path.server_ports()})
    condition = " or ".join(
        rate.condition(packet, port) if rate else f"{packet.protocol} port {port}" for port in ports
    )
    if first_probe_port:
        last_probe_port = first_probe_port + ENOUGH - 1
        condition = f"({condition}) and {packet.protocol} portrange {first_probe_port}-{last_probe_port}"
    return f"({condition} or {_ICMP_ERRORS})"


def _stays_in_cluster(path: PathCapture) -> bool:
    return path.points[-1].kind != "outside" or len(path.points) == 1


def _any_host(addresses: Iterable[str]) -> str:
    hosts = " or ".join(f"host {address}" for address in sorted(set(addresses)))
    return f"({hosts})"
