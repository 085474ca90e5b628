"""Name logical flows by the objects that they were generated from."""

from __future__ import annotations

from ko_tui.ovn.explain.northbound import NbRows, find_owner
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.simulate.flow_index import CompiledFlow


def saved_rows(database: Database) -> NbRows:
    """Return the rows of a northbound database that was read from a file."""
    return NbRows(lambda table: database.table(table).rows())


class FlowNames:
    """Names flows by the object that they were made from."""

    def __init__(self, northbound: NbRows | None) -> None:
        self._rows = northbound
        self._known: dict[str, ObjectRef | None] = {}

    def owner(self, flow: CompiledFlow) -> ObjectRef | None:
        """Return the NB row behind a flow, with the Kubernetes object as its ``owner``; None when unknown."""
        hint = flow.external_ids.get("stage-hint", "")
        if not hint or self._rows is None:
            return None
        if hint not in self._known:
            self._known[hint] = find_owner(hint, self._rows, flow.match, flow.priority)
        return self._known[hint]

    def __call__(self, flow: CompiledFlow) -> str:
        """Return ``NetworkPolicy prod/np1``, ``ACL np1``, or "" when unknown.

        Equal flows of several datapaths are one, with the hint of only one of them.
        """
        owner = self.owner(flow)
        behind = (owner.owner or owner) if owner is not None else None
        if behind is not None and behind.kind in ("Subnet", "Vpc"):
            return owner_label(owner) if behind.name == flow.stage.datapath.friendly else ""
        return owner_label(owner)
