"""Rows with their addresses in one notation, so that equal addresses are equal texts.

OVN parses these columns, so their notation has no effect. The others stay as they are written: a match is found in
the logical flows by its text, ovn-northd looks up ``ip_port_mappings`` by text, and address sets are too large.
"""

from collections.abc import Callable, Mapping
from typing import Any

from ko_tui.ovn.addresses import canonical_port_entry, canonical_text
from ko_tui.ovn.ovsdb.rows import Row

_COLUMNS: Mapping[str, Mapping[str, Callable[[str], str]]] = {
    "BFD": {"dst_ip": canonical_text},
    "DHCP_Options": {"cidr": canonical_text, "options": canonical_text},
    "Encap": {"ip": canonical_text},
    "Load_Balancer": {"vips": canonical_text},
    "Load_Balancer_Health_Check": {"vip": canonical_text},
    "Logical_Router_Policy": {"nexthops": canonical_text},
    "Logical_Router_Port": {"mac": canonical_port_entry, "networks": canonical_text},
    "Logical_Router_Static_Route": {"ip_prefix": canonical_text, "nexthop": canonical_text},
    "Logical_Switch_Port": {"addresses": canonical_port_entry, "port_security": canonical_port_entry},
    "NAT": {"external_ip": canonical_text, "external_mac": canonical_text, "logical_ip": canonical_text},
    "Service_Monitor": {"ip": canonical_text, "src_ip": canonical_text, "src_mac": canonical_text},
}


def canonical_row(table: str, row: Row) -> Row:
    """Return a row of either database with canonical addresses. That is the same object if it has them already."""
    for column, rewrite in _COLUMNS.get(table, {}).items():
        written = row.get(column)
        if written and (canonical := _rewritten(written, rewrite)) != written:
            row = row | {column: canonical}
    return row


def _rewritten(value: Any, rewrite: Callable[[str], str]) -> Any:
    if isinstance(value, str):
        return rewrite(value)
    if isinstance(value, dict):
        merged: dict[str, list[str]] = {}  # a VIP in two notations may get the backends of either
        for key, text in value.items():
            merged.setdefault(rewrite(key), []).append(rewrite(text))
        return {key: ",".join(texts) for key, texts in merged.items()}
    return tuple(map(rewrite, value))
