"""The drop counters of a node's kernel: of conntrack, devices, queueing disciplines and UDP.

Each has a name like ``conntrack_full`` or ``tx_errors eth0``, whose first word is the reason. Some losses have no
counter: packets for a tunnel device or a veth that is down, and those above the MTU of a port (Linux 6.1).
"""

from collections import Counter
from collections.abc import Iterator

from ko_tui.backend.model.facts.tunnel_devices import TUNNEL_DEVICE
from ko_tui.ovn.output.kernel_statistics import (
    DeviceStatistics,
    parse_conntrack_statistics,
    parse_device_statistics,
    parse_qdiscs,
    table_full_drops,
)
from ko_tui.util.regex import regex

CONNTRACK_REFUSED = "conntrack_refused"
CLOSED_UDP_PORT = "udp_no_port"
CLOSED_TUNNEL_PORT = "tunnel_closed"  # its reason while the tunnel device is not up

ROUTINE_REASONS = frozenset({"device_tx_unwanted", CLOSED_UDP_PORT})
"""These grow on every node. A tunnel device drops its own IPv6 router solicitations."""

OCCASIONAL_REASONS = frozenset(
    {"conntrack_clash", "device_rx_errors", "device_rx_missed", "device_tx_errors", "device_rx_dropped",
     "device_tx_dropped", "device_rx_unwanted", "qdisc_full", "tunnel_tx_errors"}
)  # fmt: skip
"""A healthy node has had some of these since it booted. They indicate a fault only while they grow."""

ROUTINE_RATES = {"device_rx_unwanted": 100.0}
"""The packets per second up to which an occasional reason is still routine.

A NIC's rx_dropped counts frames of unknown protocols, such as those of STP and LLDP, of which a switch sends a few each
second. It also counts the packets that are lost to a full backlog or in the driver (Linux 6.1, if_link.h and dev.c).
"""

REASONS = frozenset(
    {*ROUTINE_REASONS, *OCCASIONAL_REASONS, CLOSED_TUNNEL_PORT, CONNTRACK_REFUSED, "conntrack_evicted",
     "qdisc_ingress", "qdisc_limit", "qdisc_netem", "tunnel_no_route", "tunnel_loop"}
)  # fmt: skip

_QDISC_REASONS = {
    "ingress": "qdisc_ingress",
    "clsact": "qdisc_ingress",
    "htb": "qdisc_limit",
    "hfsc": "qdisc_limit",
    "tbf": "qdisc_limit",
    "netem": "qdisc_netem",
}
_NO_PORTS = regex(r"(?m)^(?:Udp: \d+ |Udp6NoPorts\s+)(\d+)")
_UNREAD = regex(r"(?m)^unread (\w+)$")


def parse_kernel_counters(text: str) -> dict[str, int]:
    """Return the counters that are not 0 in the output of the script DROPPING."""
    conntrack = parse_conntrack_statistics(text)
    counters = Counter(
        {
            CONNTRACK_REFUSED: table_full_drops(conntrack),
            "conntrack_evicted": conntrack["early_drop"],
            "conntrack_clash": conntrack["insert_failed"],
            CLOSED_UDP_PORT: sum(map(int, _NO_PORTS.findall(text))),
        }
    )
    for device in parse_device_statistics(text):
        counters.update({f"{reason} {device.name}": count for reason, count in _device_counters(device)})
    for qdisc in parse_qdiscs(text):
        reason = _QDISC_REASONS.get(qdisc.kind, "qdisc_full")
        if qdisc.is_root or qdisc.holds_filters:
            counters[f"{reason} {qdisc.device}"] += qdisc.dropped
    return dict(+counters)


def failed_tools(text: str) -> tuple[str, ...]:
    """Return the tools that failed in the script DROPPING: ``ip``, ``tc`` or ``conntrack``."""
    return tuple(_UNREAD.findall(text))


def _device_counters(device: DeviceStatistics) -> Iterator[tuple[str, int]]:
    counters = Counter(device.counters)
    is_tunnel = TUNNEL_DEVICE.match(device.name)
    yield "device_rx_errors", counters["rx_errors"]
    yield "device_rx_missed", counters["rx_missed"]
    yield "device_rx_dropped" if device.in_datapath else "device_rx_unwanted", counters["rx_dropped"]
    is_port = device.in_datapath and not is_tunnel
    yield "device_tx_dropped" if is_port else "device_tx_unwanted", counters["tx_dropped"]
    if is_tunnel:  # its errors include these two (Linux 6.1, geneve_xmit and vxlan_xmit_one)
        yield "tunnel_no_route", counters["tx_carrier"]
        yield "tunnel_loop", counters["tx_collsns"]
        yield "tunnel_tx_errors", counters["tx_errors"] - counters["tx_carrier"] - counters["tx_collsns"]
    else:
        yield "device_tx_errors", counters["tx_errors"]
