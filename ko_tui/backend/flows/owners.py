"""Owners."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.source import Cancel
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import NbRows, find_owner
from ko_tui.ovn.ovsdb.rows import Row

if TYPE_CHECKING:
    pass
from ko_tui.backend.flows.logical import flow_rows

OWNER_AGE = 60.0  # seconds for which a northbound table is used again


class NorthboundRows(NbRows):
    """The northbound rows of a cluster, live or saved; tables read within ``max_age`` seconds are used again.

    A table that cannot be read counts as empty, since a release may lack it; for the table ``required`` the error is
    raised.
    """

    def __init__(self, cluster: Cluster, max_age: float = OWNER_AGE, *, required: str = "") -> None:
        super().__init__(self._table)
        self._cluster = cluster
        self._max_age = max_age
        self._required = required

    def _table(self, table: str) -> Iterable[Row]:
        try:
            return self._cluster.rows("nb", table, max_age=self._max_age).value
        except KoError:
            if table == self._required:
                raise
            return ()


def flow_objects(
    cluster: Cluster, uuids: Sequence[str], *, cancel: Cancel | None = None, required: str = ""
) -> dict[str, ObjectRef]:
    """Return the object behind each logical flow that has one, by the flow's UUID (first eight digits).

    Flows name it in ``stage-hint`` (ovn-sb(5), Logical_Flow, external_ids). Equal flows of several datapaths are one,
    with the hint of only one of them: what belongs to a single datapath is left out there. Cancelled, so is the rest.
    Raises ClusterError kinds if the northbound table ``required`` cannot be read.
    """
    hints: dict[str, tuple[str, str, int]] = {}
    shared = set[str]()
    columns = ("_uuid", "external_ids", "logical_datapath", "match", "priority")
    for row in flow_rows(cluster, uuids, columns, cancel=cancel):
        if hint := (row["external_ids"] or {}).get("stage-hint", ""):
            hints[str(row["_uuid"])[:8]] = (str(hint), str(row["match"]), int(row["priority"]))
        if not row["logical_datapath"]:
            shared.add(str(row["_uuid"])[:8])
    rows = NorthboundRows(cluster, required=required)
    objects = {hint: find_owner(hint[0], rows, *hint[1:]) for hint in set(hints.values())}
    return {
        uuid: owner
        for uuid, hint in hints.items()
        if (owner := objects[hint]) is not None and not (uuid in shared and _of_one_datapath(owner))
    }


def _of_one_datapath(owner: ObjectRef) -> bool:
    """Return whether a northbound row belongs to one switch or router, as an ACL without a port group does."""
    if owner.kind == "ACL":
        return owner.owner is not None and owner.owner.kind == "Subnet"
    return owner.kind not in ("Load_Balancer", "Port_Group", "DHCP_Options")
