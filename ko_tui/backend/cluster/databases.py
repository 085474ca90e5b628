"""Databases."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

if TYPE_CHECKING:
    pass


# -- Which ovn-central pod leads a database --
# Kube-OVN's leader checker writes the labels every five seconds, so they may be stale, doubled or left on a dead
# pod just when it matters. The server's own ``cluster/status`` (ovsdb-server(1)) decides.


DatabaseName = Literal["nb", "sb"]
SCHEMA = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}
