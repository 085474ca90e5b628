"""Group the virtual addresses (VIPs) of load balancers that differ only by their backends.

Two VIPs are equivalent if the flows name them in the same way, and the same rows and prefixes contain them. A packet
to one of them then takes the path of a packet to the other, provided that the same backend is chosen.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterable
from typing import NamedTuple

from ko_tui.ovn.simulate.equivalence import (
    BACKENDS,
    FlowRow,
    canonical,
    is_comparable,
    tokens,
    with_placeholders,
)
from ko_tui.ovn.simulate.flow_index import FlowIndex
from ko_tui.ovn.simulate.prefixes import PrefixSet

BackendPool = tuple[str, ...]
"""The backends that one flow chooses among, sorted, each as ``ADDRESS:PORT``."""

_ADDRESS_COLUMNS = {
    "Address_Set": ("addresses",),
    "Chassis_Template_Var": ("variables",),
    "Load_Balancer": ("vips", "options"),
    "MAC_Binding": ("ip",),
    "Port_Binding": ("mac", "port_security"),
    "Static_MAC_Binding": ("ip",),
}


class VipClass(NamedTuple):
    """Equivalent VIPs have the same ``number``. Their ``pools`` correspond by position."""

    number: int
    pools: tuple[BackendPool, ...]


def classify_vips(
    index: FlowIndex, vips: Iterable[str], on_flow: Callable[[], None] = lambda: None
) -> dict[str, VipClass]:
    """Return the class of each VIP; none if the flows cannot be compared. ``on_flow`` may raise to stop."""
    spellings = {canonical(vip): vip for vip in vips}
    prefixes = PrefixSet()
    flows: dict[str, list[FlowRow]] = {vip: [] for vip in spellings}
    for _, flow in index.rows.structs(FlowRow):
        on_flow()
        if not is_comparable(flow.match):
            return {}
        prefixes.add_from(flow.match)
        for vip in flows.keys() & tokens(f"{flow.match} {flow.actions}"):
            flows[vip].append(flow)
    rows = _rows_naming(index, spellings, prefixes)
    numbers: dict[Hashable, int] = {}
    classes = {}
    for vip, spelling in spellings.items():
        patterns, pools = _generalize(vip, flows[vip])
        signature = ":" in vip, patterns, tuple(rows[vip]), prefixes.containing_ip(vip)
        classes[spelling] = VipClass(numbers.setdefault(signature, len(numbers)), pools)
    return classes


def _rows_naming(index: FlowIndex, vips: Iterable[str], prefixes: PrefixSet) -> dict[str, list[str]]:
    """Return the UUIDs of the rows other than flows that name each VIP, and add the prefixes in any such table."""
    rows: dict[str, list[str]] = {vip: [] for vip in vips}
    for name, columns in _ADDRESS_COLUMNS.items():
        table = index.southbound.database.table(name)
        present = [column for column in columns if column in table.columns]
        for uuid in table:
            text = repr(table.get(uuid, present))
            prefixes.add_from(text)
            for token in tokens(text):
                if token in rows:
                    rows[token].append(uuid)
    return rows


def _generalize(vip: str, flows: Iterable[FlowRow]) -> tuple[Hashable, tuple[BackendPool, ...]]:
    """Return the flows with placeholders for a VIP and for its pools, and those pools."""
    positions: dict[BackendPool, int] = {}

    def name_pool(argument: re.Match[str]) -> str:
        backends = argument[0].removeprefix("backends=").split(",")
        if "^" in argument[0] or "<vip>" in argument[0]:  # a template differs between nodes
            return argument[0]
        position = positions.setdefault(tuple(sorted(set(backends))), len(positions))
        return f"<pool {position}, hashed: {len(backends) > 1}>"

    own = {vip: "<vip>"}
    texts = sorted((flow.place, with_placeholders(f"{flow.match} -> {flow.actions}", own)) for flow in flows)
    patterns = tuple((place, BACKENDS.sub(name_pool, text)) for place, text in texts)
    return patterns, tuple(positions)
