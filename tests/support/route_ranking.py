"""Rank source routes as Kube-OVN's build of ovn-northd does.

Stock OVN ranks a route with the policy src-ip by its prefix length, among all others. Kube-OVN's build ranks it below
the default route or, for a single address, just above it. Source: Kube-OVN 1.16, dist/images/patches.
"""

from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.util.regex import regex

_STAGE = "lr_in_ip_routing"
_ROUTE = regex(r"\bip([46])\.(src|dst) == [0-9a-f.:]+/(\d+)")
_ABOVE_ALL_ROUTES = 10000  # the flows for multicast and neighbor discovery
_HIGHEST_PATCHED = 5  # the priority of a source route for one address
_LOWEST = 1
_ABOVE_DEFAULT_ROUTES = 500


class RouteFlow(NamedTuple):
    """The logical flow of a route. ``length`` is that of its prefix."""

    uuid: str
    priority: int
    is_source: bool
    length: int
    is_host: bool


def route_flows(southbound: Database) -> Iterator[RouteFlow]:
    """Yield the flows of the routes of all routers."""
    for row in southbound.table("Logical_Flow").containing(f'"{_STAGE}"'):
        route = _ROUTE.search(row["match"])
        if route and row["priority"] < _ABOVE_ALL_ROUTES:
            length = int(route[3])
            is_host = length == (32 if route[1] == "4" else 128)
            yield RouteFlow(row["_uuid"], row["priority"], route[2] == "src", length, is_host)


def has_stock_ranking(southbound: Database) -> bool:
    """Return whether the flows have a source route that is ranked by its prefix length."""
    return any(flow.is_source and flow.priority > _HIGHEST_PATCHED for flow in route_flows(southbound))


def with_kube_ovn_ranking(southbound: Database) -> Database:
    """Return the flows with source routes ranked lowest. All routes get new priorities, which differ by release."""
    table = southbound.table("Logical_Flow")
    return southbound.changed(
        ("Logical_Flow", flow.uuid, msgspec.json.decode(table.raw(flow.uuid)) | {"priority": _priority(flow)})
        for flow in route_flows(southbound)
    )


def _priority(flow: RouteFlow) -> int:
    if flow.is_source:
        return _ABOVE_DEFAULT_ROUTES if flow.is_host else _LOWEST
    return flow.priority + (_ABOVE_DEFAULT_ROUTES if flow.length else _LOWEST) + 1
