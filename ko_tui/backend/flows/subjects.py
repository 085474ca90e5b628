"""Subjects."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec import Struct

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.flows.logical import ROWS_SECONDS
from ko_tui.ovn.ovsdb.rows import many

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster

LEAST_PREFIX = 3  # characters from which the beginning of a name finds a pod
MOST_SUBJECTS = 200  # endpoints whose flows are searched for at once


class Subjects(Struct, frozen=True):
    """The pods, NICs, VMs, nodes or Services that a filter names.

    ``names`` stand for them in flows: their ports and addresses, and the sets and groups that have one.
    """

    endpoints: Sequence[Endpoint] = ()
    names: Sequence[str] = ()

    @property
    def datapaths(self) -> set[str]:
        """Return the names of their switches and routers."""
        nics = (nic for end in self.endpoints for nic in (end, *end.attached))
        return {name for nic in nics for name in (nic.switch, nic.vpc) if name}


def find_subjects(cluster: Cluster, text: str) -> Subjects:
    """Return what ``text`` names: by a port or address, a name or workload, or else the beginning of a name."""
    endpoints = cluster.inventory().endpoints
    if holders := [end for end in endpoints if text in (end.lsp, end.mac, *end.ips)]:
        return Subjects(holders, _with_groups(cluster, {text}))
    named = _named(endpoints, text)
    if not named or len(named) > MOST_SUBJECTS:
        return Subjects()
    own = {name for end in named for name in (end.lsp, end.mac, *end.ips) if name}
    return Subjects(named, _with_groups(cluster, own))


def _named(endpoints: Sequence[Endpoint], text: str) -> list[Endpoint]:
    # A pod in the host's network has no flows of its own: its address is the node's.
    candidates = [end for end in endpoints if not end.host_network]
    exact = [end for end in candidates if text in (end.key, end.name)]
    # A Service and its pods often share a name: that finds both.
    if len(text) < LEAST_PREFIX or any(_is_whole_name(end, text) for end in exact):
        return exact
    return [end for end in candidates if _begins(end, text)]


def _is_whole_name(endpoint: Endpoint, text: str) -> bool:
    return endpoint.key == text or endpoint.kind != "service"


def _begins(endpoint: Endpoint, text: str) -> bool:
    names = (endpoint.key, endpoint.title) if "/" in text else (endpoint.short_name,)
    return any(name.startswith(text) for name in names)


def _with_groups(cluster: Cluster, own: set[str]) -> list[str]:
    """Return ports and addresses together with the address sets and port groups that have one."""
    names = sorted(own)
    for table, column in (("Address_Set", "addresses"), ("Port_Group", "ports")):
        for row in cluster.rows("sb", table, ("name", column), max_age=ROWS_SECONDS).value:
            if not own.isdisjoint(many(row[column])):
                # The name of a port group begins with the key of its datapath there.
                name = str(row["name"])
                names.append(f"${name}" if table == "Address_Set" else f"@{name.partition('_')[2]}")
    return names
