"""Name logical flows by the objects that they were generated from."""

from __future__ import annotations

from ko_tui.ovn.explain.northbound import NbRows
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.row_owners import find_owner, parent_of
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.simulate.flow_index import CompiledFlow


class FlowNames:
    """Looks up the object behind a flow, by the flow's ``stage-hint``."""

    def __init__(self, northbound: NbRows | None) -> None:
        self._rows = northbound
        self._owners: dict[str, ObjectRef | None] = {}

    def owner(self, flow: CompiledFlow) -> ObjectRef | None:
        """Return the NB row behind a flow, with the Kubernetes object as its ``owner``; None when unknown."""
        hint = flow.external_ids.get("stage-hint", "")
        if not hint or self._rows is None:
            return None
        if hint not in self._owners:
            self._owners[hint] = find_owner(hint, self._rows, flow.match, flow.priority)
        return self._owners[hint]

    def source(self, flow: CompiledFlow) -> ObjectRef | None:
        """Return the Kubernetes object behind a flow, else its NB row; None if it is unknown or has no name."""
        row = self.owner(flow)
        if row is None or self._rows is None:
            return None
        source = row.owner or row
        # northd merges equal flows of several datapaths, and keeps the hint of only one of them.
        if source.kind in ("Subnet", "Vpc"):
            parent = parent_of(row.kind, row.uuid, self._rows) or source
            if parent.name != flow.stage.datapath.friendly:
                return None
        return source if source.path else None

    def __call__(self, flow: CompiledFlow) -> str:
        """Return ``NetworkPolicy prod/np1`` or ``ACL np1``; "" if the object is unknown."""
        return owner_label(self.owner(flow)) if self.source(flow) else ""
