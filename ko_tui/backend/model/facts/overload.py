"""Read how full the conntrack tables of a node are, and the counters that do not grow on a healthy one.

This is one small command (FAULT_COUNTERS), so a trace can afford it. ``drop_counters.py`` reads all drops.
"""

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.guard.tables import FAULT_COUNTERS
from ko_tui.backend.model.facts.kernel_counters import parse_kernel_counters
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.unread import omitted_by_strict_mode
from ko_tui.ovn.output.kernel_statistics import parse_coverage, parse_datapaths
from ko_tui.util.regex import regex

KERNEL = "kernel"
USERSPACE = "userspace"

ANY_PACKET_REASONS = frozenset(
    {"conntrack_full", "conntrack_zone_full", "conntrack_refused", "conntrack_evicted", "upcalls_lost",
     "datapath_drop_upcall_error", "device_rx_errors", "device_rx_missed"}
)  # fmt: skip
"""The drops that can hit a packet of any connection."""

FAULT_REASONS = ANY_PACKET_REASONS | {
    "datapath_drop_recirc_error", "datapath_drop_rx_invalid_packet", "datapath_drop_tunnel_pop_error",
    "drop_action_recursion_too_deep", "drop_action_too_many_resubmit", "device_tx_errors", "tunnel_loop",
}  # fmt: skip
"""Also those of certain packets. Drops towards an unreachable node are left out: the checks of tunnels name it."""

# In seconds.
_COVERAGE_INTERVAL = 5.0  # of the first rate in coverage/show
_MIN_INTERVAL = 3.0  # after which a reading replaces the one that is kept
_MAX_INTERVAL = 300.0  # after which that one gives no rate of the present
_TIMEOUT = 15.0

_UPTIME = regex(r"(?m)^(\d{1,12}\.\d\d) \d+\.\d\d$")
_TABLE = regex(r"(?m)^zone=(\w+),limit=([1-9]\d{0,12}),count=(\d{1,12})$")
_ZONE = regex(r"(?m)^owner (\S+) (\d+)$")


class Growth(Struct, frozen=True):
    """A counter with its ``total``, of which ``new`` packets are from the last ``seconds``."""

    total: int
    new: int
    seconds: float

    @property
    def per_second(self) -> float:
        return self.new / self.seconds


class TableUsage(Struct, frozen=True):
    """The connections in the table KERNEL or USERSPACE, or in a zone. ``owner`` is the port or router of a zone."""

    zone: str
    used: int
    limit: int
    owner: str = ""


class NodeLoad(Struct, frozen=True):
    """The tables that have a limit, and the counters that are not 0, by names like ``device_rx_missed eth0``."""

    tables: Sequence[TableUsage] = ()
    counters: Mapping[str, Growth] = field(default_factory=dict)


class _Reading(Struct, frozen=True):
    uptime: float
    totals: Mapping[str, int]


class _KeptReadings(Struct):
    by_node: dict[str, _Reading] = field(default_factory=dict)


def read_load(cluster: Cluster, node: str) -> NodeLoad:
    """Return the load of a node. Raises KoError, also in strict mode."""
    if cluster.live and cluster.options.mode == STRICT:
        raise omitted_by_strict_mode()
    text = require_success(cluster.run(cluster.ovs(node), FAULT_COUNTERS, timeout=_TIMEOUT)).stdout
    owners = {zone: owner for owner, zone in _ZONE.findall(text)}
    tables = [
        TableUsage(zone, int(used), int(limit), owners.get(zone, ""))
        for zone, limit, used in _TABLE.findall(text)
    ]
    counters = {
        counter.name: Growth(
            counter.total, round(counter.latest_rate * _COVERAGE_INTERVAL), _COVERAGE_INTERVAL
        )
        for counter in parse_coverage(text)
    }
    if readings := list(_parse_readings(text)):
        counters |= _growth(_baseline(cluster, node, readings), readings[-1])
    return NodeLoad(
        tables, {name: growth for name, growth in counters.items() if name.partition(" ")[0] in FAULT_REASONS}
    )


def _parse_readings(text: str) -> Iterator[_Reading]:
    _, *parts = _UPTIME.split(text)
    for uptime, part in zip(parts[::2], parts[1::2], strict=True):
        lost = sum(
            datapath.lookups.get("lost", 0) for datapath in parse_datapaths(part) if datapath.in_kernel
        )
        yield _Reading(float(uptime), parse_kernel_counters(part) | ({"upcalls_lost": lost} if lost else {}))


def _baseline(cluster: Cluster, node: str, readings: Sequence[_Reading]) -> _Reading:
    """Return the reading to compare with. An open screen has an earlier one, and so also sees short bursts."""
    kept = session_state(cluster, _KeptReadings).by_node if cluster.live else {}
    earlier = kept.get(node, readings[0])
    seconds = readings[-1].uptime - earlier.uptime
    kept[node] = earlier if 0 <= seconds < _MIN_INTERVAL else readings[-1]
    return earlier if 0 <= seconds <= _MAX_INTERVAL else readings[0]


def _growth(before: _Reading, after: _Reading) -> dict[str, Growth]:
    seconds = max(after.uptime - before.uptime, 0.01)
    return {
        name: Growth(total, max(0, total - before.totals.get(name, 0)), seconds)
        for name, total in after.totals.items()
    }
