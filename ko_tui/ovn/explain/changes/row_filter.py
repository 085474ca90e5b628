"""Select the rows of a history that may concern some objects. In a busy hour, almost all concern other pods."""

from collections.abc import Callable, Collection

from ko_tui.ovn.explain.changes.history_rows import HistoryRows
from ko_tui.ovn.explain.changes.row_facts import has_facts_of_others
from ko_tui.ovn.explain.northbound import NbRow
from ko_tui.ovn.object_ref import ObjectRef

_WITHOUT_VIPS = frozenset({"Pod", "Namespace", "Node", "Subnet", "SecurityGroup"})  # and the network policies


def may_own_vips(keys: Collection[tuple[str, str]]) -> bool:
    """Return whether a load balancer may concern one of some objects."""
    return any(kind not in _WITHOUT_VIPS and not kind.endswith("NetworkPolicy") for kind, _ in keys)


class RowFilter:
    """The objects are those with some ``keys``, those that pass one of the ``filters``, and the ``ports`` by name."""

    def __init__(
        self,
        rows: HistoryRows,
        keys: Collection[tuple[str, str]],
        ports: Collection[str],
        filters: Collection[Callable[[ObjectRef], bool]],
    ) -> None:
        self._rows = rows
        self._keys = keys
        self._ports = ports
        self._filters = filters
        self._names = {path.rpartition("/")[2] for _, path in keys}
        self._has_vips = may_own_vips(keys)

    def may_concern(self, row: NbRow) -> bool:
        """Return False only if no fact of a row belongs to one of the objects."""
        if row.table == "Load_Balancer":
            return self._has_vips
        if row.table == "Logical_Switch_Port" and (pod := row.mapping("external_ids").get("pod")):
            return pod.rpartition("/")[2] in self._names or row.text("name") in self._ports
        if has_facts_of_others(row):
            return True
        owner = self._rows.subject_of(row)
        return owner.key in self._keys or any(is_wanted(owner) for is_wanted in self._filters)
