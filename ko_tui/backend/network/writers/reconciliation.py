"""What the writers work with: the objects of a cluster, the flags of its controller, and a draft of the rows."""

from collections.abc import Sequence
from functools import cached_property
from zlib import crc32

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.releases import NEWEST_RELEASE, OLDEST_RECORDED, expected_version
from ko_tui.backend.network.writers.northbound_draft import Columns, NorthboundDraft
from ko_tui.backend.network.writers.stable_objects import stable_object, stable_objects

VENDOR_IDS = {"vendor": "kube-ovn"}
STAND_IN_PREFIX = "02:00:"  # of the MAC addresses that stand for random ones


class ReconciliationError(Exception):
    """The controller stops at this step, and writes no further rows for the object."""


class Reconciliation:
    """The work of kube-ovn-controller for one object, from an empty database. Port groups stay empty."""

    def __init__(self, model: Model) -> None:
        self.model = model
        self.release = max(model.image_release or NEWEST_RELEASE, OLDEST_RECORDED)
        self.version = expected_version(self.release, model.image_version)
        self.flags = model.flags
        self.draft = NorthboundDraft(model.shared(_table_columns))

    def objects[ObjectT: TypedObject](self, kind: type[ObjectT]) -> Sequence[ObjectT]:
        """Return the objects of a kind. Raises UnreadError."""
        return stable_objects(self.model, kind)

    def object[ObjectT: TypedObject](self, kind: type[ObjectT], name: str) -> ObjectT | None:
        """Return a cluster-scoped object, or None. Raises UnreadError."""
        return stable_object(self.model, kind, name)

    def subnet(self, name: str) -> Subnet | None:
        return self.object(Subnet, name)

    def subnets_of(self, vpc: str) -> list[Subnet]:
        return [subnet for subnet in self.objects(Subnet) if subnet.spec.vpc == vpc]

    @cached_property
    def nodes(self) -> list[Node]:
        return sorted(self.objects(Node), key=lambda node: node.name)

    @property
    def vendor_ids_since_1_15(self) -> dict[str, str]:
        """The external IDs of static routes, load balancers and address sets, which older releases leave empty."""
        return dict(VENDOR_IDS) if self.release >= (1, 15) else {}


def _table_columns(model: Model) -> dict[str, Columns]:
    return {name: table.columns for name, table in model.database.tables.items()}


def stand_in_mac(name: str) -> str:
    """Return a MAC address for a port. Kube-OVN chooses one at random."""
    return f"{STAND_IN_PREFIX}{crc32(name.encode()).to_bytes(4).hex(':')}"
