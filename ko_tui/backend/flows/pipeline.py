"""The tables of one switch or router with their rules, the objects behind these, and the flows of a pod."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.trace_names import trace_names
from ko_tui.backend.flows.services import services_by_address
from ko_tui.errors import KoError
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.explain.rules import Twins, merge_twins
from ko_tui.ovn.output.lflow_list import Flow, StageFlows
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
_ADDRESS = regex(r"= ([0-9a-f][0-9a-f.:]{2,})")


class RuleTable(Struct, frozen=True):
    """One table with its rules, highest priority first. ``count`` is the number of their flows."""

    pipeline: str
    number: int
    stage: str
    rules: Sequence[Twins]
    count: int

    def keeping(self, test: Callable[[bytes], object]) -> RuleTable:
        """Return the table with only the flows that pass the test."""
        rules = [kept for twins in self.rules if (kept := tuple(filter(test, twins)))]
        return replace(self, rules=rules, count=sum(map(len, rules)))


class Pipelines(Struct, frozen=True):
    """The tables of a datapath, ingress first. ``version`` is the OVN release that made them."""

    tables: Sequence[RuleTable] = ()
    version: OvnVersion = DEFAULT
    names: ObjectNames = field(default_factory=ObjectNames)

    @property
    def count(self) -> int:
        """Return the number of flows."""
        return sum(table.count for table in self.tables)


def build_pipelines(stages: Sequence[StageFlows], endpoints: Sequence[Endpoint] = ()) -> Pipelines:
    """Return the tables with their twins merged; ``endpoints`` give ports and addresses their names."""
    version = infer_version((stage.stage, stage.table) for stage in stages) or DEFAULT
    names = _names(endpoints)
    tables = [
        RuleTable(
            stage.pipeline,
            stage.table,
            stage.stage,
            merge_twins(stage.stage, stage.lines, version, names),
            stage.count,
        )
        for stage in stages
    ]
    return Pipelines(tables, version, names)


def _names(endpoints: Sequence[Endpoint]) -> ObjectNames:
    """Return the names of ports and addresses, with those of MACs and of the port groups of nodes."""
    names = trace_names(endpoints)
    macs = {end.mac: names.ports[end.lsp] for end in endpoints if end.mac and end.lsp in names.ports}
    nodes = (end.name for end in endpoints if end.kind == "node")
    groups = {f"node.{node}".replace("-", "."): ObjectRef("Node", node) for node in nodes}
    return replace(names, addresses={**macs, **names.addresses}, port_groups={**groups, **names.port_groups})


def cached_endpoints(cluster: Cluster) -> Sequence[Endpoint]:
    """Return the endpoints that are known without a request to the cluster; there may be none."""
    if cluster.live:
        cached = cluster.cache.peek("inventory")
        return cached.value.endpoints if cached is not None else ()
    try:
        return cluster.inventory().endpoints
    except KoError:
        return ()


class FlowOwners(Struct):
    """The objects that logical flows were made from; ``services`` by address, when a load balancer is among them."""

    rows: dict[str, ObjectRef] = field(default_factory=dict)
    services: dict[str, ObjectRef] = field(default_factory=dict)

    def of(self, flow: Flow) -> ObjectRef | None:
        """Return the northbound row behind a flow, with the object that owns it; None when OVN names none.

        Kube-OVN puts all Services of a VPC into a few load balancers: the address tells which one it is.
        """
        row = self.rows.get(flow.uuid)
        if row is None or row.kind != "Load_Balancer":
            return row
        addresses = _ADDRESS.findall(f"{flow.match} {flow.actions}")
        return replace(row, owner=next((self.services[a] for a in addresses if a in self.services), None))


def find_owners(session: Session, uuids: Sequence[str], cancel: Cancel | None = None) -> FlowOwners:
    """Return the objects behind these flows, as far as they were looked up before ``cancel``."""
    owners = FlowOwners(session.objects(uuids, cancel=cancel))
    if any(row.kind == "Load_Balancer" for row in owners.rows.values()):
        with suppress(KoError):  # a database alone has no Services
            owners.services |= services_by_address(session)
    return owners
