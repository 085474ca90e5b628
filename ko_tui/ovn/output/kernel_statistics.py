"""The counters of a node's kernel and of its datapath, as its tools print them.

Sources: ip-link(8), tc(8), conntrack(8), lnstat(8), ovs-dpctl(8), and recorded output of Linux 6.1. The parsers never
raise, and skip the lines of other outputs.
"""

import re
from collections import Counter
from collections.abc import Mapping
from itertools import pairwise
from typing import NamedTuple

from ko_tui.util.regex import regex

# The flows count the packets of these coverage counters too. In the second, a userspace datapath counts each packet
# that it passes to ovn-controller or a collector (EAGAIN of process_upcall in ofproto-dpif-upcall.c).
COUNTED_BY_FLOWS = frozenset({"drop_action_of_pipeline", "datapath_drop_userspace_action_error"})

_DEVICE = regex(r"(?m)^\d+: ([^:@\s]+)[:@](.*)")
_DEVICE_COUNTERS = regex(r"([RT]X): +([a-z ]+)\\([\d ]+)")
_QDISC = regex(r"(?m)^qdisc (\S+) \S+ dev (\S+) (root|parent \S+)(.*)\n Sent .*\(dropped (\d+)")
_CONNTRACK_TABLE = regex(r"(?m)^(entries .*)((?:\n[\da-f]{8} [\da-f ]+$)+)")
_CONNTRACK_CPU = regex(r"(?m)^ *cpu=\d+\s(.*)")
_CONNTRACK_COUNTER = regex(r"\b([a-z_]+)=(\d{1,20})\b")
_DATAPATH = regex(r"(?m)^ *(system|netdev)@(\S+):$")
_PORT = regex(r"(?m)^\s*port \d+: (\S+)(?: \((\w+))?")
_PORT_COUNTERS = regex(r"([RT]X) (packets:.*)")
_COUNTER = regex(r"\b([a-z]+): ?(\d{1,20})\b")
_COVERAGE = regex(r"(?m)^ *(\w+) +(\d+\.\d+)/sec +(\d+\.\d+)/sec +\S+/sec +total: (\d{1,20})$")


class DeviceStatistics(NamedTuple):
    """``counters`` has names like ``rx_missed`` and ``tx_carrier``. An internal port is not ``in_datapath``."""

    name: str
    in_datapath: bool
    counters: Mapping[str, int]


class QdiscStatistics(NamedTuple):
    """A queueing discipline. ``parent`` is "root", or such as "parent 1:2"."""

    kind: str
    device: str
    parent: str
    options: str
    dropped: int

    @property
    def is_root(self) -> bool:
        """Whether it is the first of its device, which also counts the drops of those below it."""
        return self.parent == "root"

    @property
    def holds_filters(self) -> bool:
        """Whether it is an ingress or clsact qdisc, which counts the drops of its filters."""
        return self.parent == "parent ffff:fff1"


class DatapathPort(NamedTuple):
    """``kind`` is "" for a plain device. ``counters`` has names like ``rx_dropped``; a tunnel has none."""

    name: str
    kind: str
    counters: Mapping[str, int]


class DatapathStatistics(NamedTuple):
    """``lookups`` has ``hit``, ``missed`` and ``lost``."""

    name: str
    in_kernel: bool
    lookups: Mapping[str, int]
    ports: list[DatapathPort]


class CoverageCounter(NamedTuple):
    """How often an event has happened since its daemon started, and per second in the last minute."""

    name: str
    per_second: float
    total: int
    latest_rate: float = 0.0  # per second, in the last 5 seconds


def parse_device_statistics(text: str) -> list[DeviceStatistics]:
    """Return the devices in the output of ``ip -o -s link show``."""
    return [
        DeviceStatistics(
            name,
            " master ovs-system " in details,
            {
                f"{direction.lower()}_{counter}": int(value)
                for direction, names, values in _DEVICE_COUNTERS.findall(details)
                for counter, value in zip(names.split(), values.split(), strict=False)
            },
        )
        for name, details in _DEVICE.findall(text)
    ]


def parse_qdiscs(text: str) -> list[QdiscStatistics]:
    """Return the queueing disciplines in the output of ``tc -s qdisc show``."""
    return [
        QdiscStatistics(kind, device, parent, options, int(dropped))
        for kind, device, parent, options, dropped in _QDISC.findall(text)
    ]


def parse_conntrack_statistics(text: str) -> Counter[str]:
    """Return the sums over all CPUs, from ``conntrack -S`` or /proc/net/stat/nf_conntrack."""
    totals = Counter[str]()
    for line in _CONNTRACK_CPU.findall(text):
        totals.update({name: int(value) for name, value in _CONNTRACK_COUNTER.findall(line)})
    for heading, rows in _CONNTRACK_TABLE.findall(text):
        for row in rows.splitlines():
            # The first column is the size of the whole table, which each row repeats.
            columns = zip(heading.split()[1:], row.split()[1:], strict=False)
            totals.update({name: int(value, 16) for name, value in columns})
    return totals


def table_full_drops(conntrack: Mapping[str, int]) -> int:
    """Return the packets that conntrack dropped for want of an entry.

    A clash between two new connections counts as both ``drop`` and ``insert_failed`` (Linux 6.1, nf_conntrack_core.c).
    """
    return max(0, conntrack.get("drop", 0) - conntrack.get("insert_failed", 0))


def parse_datapaths(text: str) -> list[DatapathStatistics]:
    """Return the datapaths in the output of ``dpctl/show``, with or without ``-s``."""
    _, *parts = _DATAPATH.split(text)
    datapaths = []
    for kind, name, body in zip(parts[::3], parts[1::3], parts[2::3], strict=True):
        head, *ports = _PORT.split(body)
        lookups = re.search(r"lookups:(.*)", head)
        datapaths.append(
            DatapathStatistics(
                name,
                kind == "system",
                _counters(lookups[1] if lookups else ""),
                list(map(_datapath_port, ports[::3], ports[1::3], ports[2::3], strict=False)),
            )
        )
    return datapaths


def _datapath_port(name: str, kind: str | None, details: str) -> DatapathPort:
    counters = {
        f"{direction.lower()}_{counter}": value
        for direction, line in _PORT_COUNTERS.findall(details)
        for counter, value in _counters(line).items()
    }
    return DatapathPort(name, kind or "", counters)


def _counters(line: str) -> dict[str, int]:
    return {name: int(value) for name, value in _COUNTER.findall(line)}


def parse_coverage(text: str) -> list[CoverageCounter]:
    """Return the counters in the output of ``coverage/show``."""
    return [
        CoverageCounter(name, float(rate), int(total), float(latest))
        for name, latest, rate, total in _COVERAGE.findall(text)
    ]


def parse_protocol_statistics(text: str) -> dict[str, int]:
    """Return the counters in /proc/net/netstat, snmp and snmp6, such as ``Udp.InCsumErrors`` and ``Ip6ReasmFails``.

    netstat and snmp have a line of names and a line of values for each protocol. snmp6 has lines of "name value".
    """
    values: dict[str, str] = {}
    for line, next_line in pairwise([*map(str.split, text.splitlines()), []]):
        if len(line) == 2 and line[1].isdecimal():
            values[line[0]] = line[1]
        elif line[:1] == next_line[:1]:
            for name, value in zip(line[1:], next_line[1:], strict=False):
                values[f"{line[0].removesuffix(':')}.{name}"] = value
    return {name: int(value) for name, value in values.items() if value.isdecimal()}
