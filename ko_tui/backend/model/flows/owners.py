"""Find the objects behind logical flows: from a flow to its northbound row, and on to its Kubernetes object."""

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property, partial

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.logical import cookie_of, flow_rows, stage_hint, stage_name
from ko_tui.backend.model.flows.services import services_by_address
from ko_tui.backend.model.names.port_group_owners import objects_by_port_group
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.explain.northbound import HINT_TABLES, NbRow, NbRows
from ko_tui.ovn.explain.other_platforms import is_of_other_platform
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.explain.rules import holds_acls
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.util.regex import regex

OWNER_AGE = 60.0  # seconds for which a northbound table is cached
_ADDRESS = regex(r"= ([0-9a-f][0-9a-f.:]{2,})")


class NorthboundRows(NbRows):
    """The northbound rows of a live or saved cluster. Tables are cached for ``max_age`` seconds.

    A table that cannot be read counts as empty, since a release may lack it. For the table ``required``, the error is
    raised instead.
    """

    def __init__(self, cluster: Cluster, max_age: float = OWNER_AGE, *, required: str = "") -> None:
        super().__init__(self._read_table)
        self._cluster = cluster
        self._max_age = max_age
        self._required = required
        self._sorted_uuids: dict[str, list[str]] = {}

    @classmethod
    def fresh(cls, cluster: Cluster) -> NorthboundRows:
        """Return rows that show every earlier write."""
        return cls(cluster, 0.0)

    def policy_of(self, kind: str, namespace: str, port_group: str) -> ObjectRef | None:
        """Return the existing policy of a kind with this port group, or None."""
        return objects_by_port_group(self._cluster, kind, namespace or None).get(port_group)

    def is_of_vip(self, port: NbRow) -> bool:
        return super().is_of_vip(port) or port.mapping("external_ids").get("pod") in self._vip_ids

    @cached_property
    def _vip_ids(self) -> set[str]:
        return {Vip(item).pod_id for item in read_or((), self._cluster.objects, Vip.resource)}

    def by_prefix(self, table: str, prefix: str) -> Sequence[NbRow]:
        """Return the matching rows. A search beyond the first table uses the copy, in place of an exec for each."""
        if table == HINT_TABLES[0] or self._copy is None or table not in self._copy.tables:
            return super().by_prefix(table, prefix)
        rows = self._copy.table(table)
        if table not in self._sorted_uuids:
            self._sorted_uuids[table] = sorted(rows)
        uuids = self._sorted_uuids[table]
        matching = uuids[bisect_left(uuids, prefix) : bisect_left(uuids, f"{prefix}~")]
        return [NbRow(table, canonical_row(table, row)) for row in map(rows.get, matching) if row]

    @cached_property
    def _copy(self) -> Database | None:
        """The copy of the database, if it is current and its file can be read."""
        if self._cluster.live and not self._cluster.runner.reads_selectively:
            return None
        replica = read_or(None, self._cluster.replica, "nb", max_age=self._max_age)
        return replica.value.database if replica and not replica.value.doubt else None

    def _read_table(self, table: str) -> Iterable[Row]:
        try:
            return self._cluster.rows("nb", table, max_age=self._max_age).value
        except KoError:
            if table == self._required:
                raise
            return ()


class FlowOwners(Struct):
    """The northbound rows behind logical flows by cookie, and the Services by address if there is a load balancer."""

    rows: dict[str, ObjectRef] = field(default_factory=dict)
    services: dict[str, ObjectRef] = field(default_factory=dict)
    requested: set[str] = field(default_factory=set)  # the cookies that were looked up

    def of(self, flow: Flow) -> ObjectRef | None:
        """Return the northbound row behind a flow, with the object that owns it; None if the flow names no row."""
        return self.of_cookie(flow.uuid, f"{flow.match} {flow.actions}")

    def of_cookie(self, cookie: str, text: str) -> ObjectRef | None:
        """Return the same for the logical flow with this cookie and text.

        Kube-OVN puts all Services of a VPC into a few load balancers, so the flow's address identifies the Service.
        """
        row = self.rows.get(cookie)
        if row is None or row.kind != "Load_Balancer" or is_of_other_platform(row):
            return row
        addresses = _ADDRESS.findall(text)
        service = next((self.services[address] for address in addresses if address in self.services), None)
        return replace(row, owner=service)


def find_owners(cluster: Cluster, cookies: Sequence[str], cancel: Cancel | None = None) -> FlowOwners:
    """Return the objects behind these logical flows. If cancelled, some may be missing. Raises ClusterError."""
    rows = flow_objects(cluster, cookies, cancel=cancel)
    services: Mapping[str, ObjectRef] = {}
    if any(row.kind == "Load_Balancer" for row in rows.values()):
        with suppress(
            KoError
        ):  # a database file has no Services, so its load balancers are shown without one
            services = services_by_address(cluster)
    return FlowOwners(rows, dict(services), set(cookies))


def flow_objects(
    cluster: Cluster, cookies: Sequence[str], *, cancel: Cancel | None = None, required: str = ""
) -> dict[str, ObjectRef]:
    """Return the northbound row behind each logical flow that has one, by the flow's cookie.

    If cancelled, some may be missing. Raises ClusterError, also if the northbound table ``required`` cannot be read.
    """

    @cache
    def owner_of(hint: str, match: str, priority: int, age: float = OWNER_AGE) -> ObjectRef | None:
        index = partial(NorthboundRows, cluster, age, required=required)
        northbound = cluster.cache.get((NorthboundRows, required, age), index, max_age=THIS_QUESTION).value
        return find_owner(hint, northbound, match, priority) if hint else None

    owners = {}
    columns = ("_uuid", "external_ids", "logical_datapath", "match", "priority")
    flows = flow_rows(cluster, cookies, columns, cancel=cancel)
    if required and cookies and not flows and cluster.live:  # ovn-trace may have seen newer flows
        cluster.replica("sb", cancel=cancel, max_age=THIS_QUESTION)
        flows = flow_rows(cluster, cookies, columns, cancel=cancel)
    for flow in flows:
        key = stage_hint(flow), str(flow["match"]), int(flow["priority"])
        owner = owner_of(*key)
        if owner is None and cluster.live and holds_acls(stage_name(flow)):
            owner = owner_of(*key, THIS_QUESTION)  # the ACL may be newer than the cached table
        # Equal flows of several datapaths share one row, which has the hint of only one of them.
        if owner is not None and (flow["logical_datapath"] or not belongs_to_one_datapath(owner)):
            owners[cookie_of(flow)] = owner
    return owners


def belongs_to_one_datapath(row: ObjectRef) -> bool:
    """Return whether a northbound row belongs to one switch or router, as an ACL without a port group does."""
    if row.kind == "ACL":
        return row.owner is not None and row.owner.kind == "Subnet"
    return row.kind not in ("Load_Balancer", "Port_Group", "DHCP_Options")
