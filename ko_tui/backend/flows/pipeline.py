"""The tables of one switch or router, with their flows merged into rules."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.trace_names import trace_names
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.explain.rules import Twins, merge_twins
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.lflow_list import StageFlows
from ko_tui.ovn.versions import DEFAULT, OvnVersion


class RuleTable(Struct, frozen=True):
    """One table with its rules, the highest priority first. ``count`` is the number of their flows."""

    pipeline: str
    number: int
    stage: str
    rules: Sequence[Twins]
    count: int

    def keeping(self, predicate: Callable[[bytes], object]) -> RuleTable:
        """Return the table with only the flows whose line satisfies ``predicate``."""
        rules = [kept for twins in self.rules if (kept := tuple(filter(predicate, twins)))]
        return replace(self, rules=rules, count=sum(map(len, rules)))


class Pipelines(Struct, frozen=True):
    """The tables of a datapath, ingress first. ``version`` is the OVN release that made them."""

    tables: Sequence[RuleTable] = ()
    version: OvnVersion = DEFAULT
    names: ObjectNames = field(default_factory=ObjectNames)

    @property
    def count(self) -> int:
        """The number of flows."""
        return sum(table.count for table in self.tables)


def build_pipelines(
    stages: Sequence[StageFlows],
    endpoints: Sequence[Endpoint] = (),
    policies: Mapping[str, ObjectRef] | None = None,
) -> Pipelines:
    """Return the tables of these stages. ``endpoints`` provide the names of ports and addresses.

    ``policies`` are the owners of port groups.
    """
    version = infer_version((stage.stage, stage.table) for stage in stages) or DEFAULT
    names = _names_in_flows(endpoints, policies or {})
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


def cached_endpoints(cluster: Cluster) -> Sequence[Endpoint]:
    """Return the endpoints that are available without a request to the cluster. There may be none."""
    if cluster.live:
        cached = cluster.cache.peek("inventory")
        return cached.value.endpoints if cached is not None else ()
    try:
        return cluster.inventory().endpoints
    except KoError:  # a database file has no pods
        return ()


def _names_in_flows(endpoints: Sequence[Endpoint], policies: Mapping[str, ObjectRef]) -> ObjectNames:
    """Return the names of ports and IP addresses, and also of MAC addresses and of the policies' port groups."""
    names = trace_names(endpoints)
    macs = {
        endpoint.mac: names.ports[endpoint.lsp]
        for endpoint in endpoints
        if endpoint.mac and endpoint.lsp in names.ports
    }
    return replace(
        names, addresses={**macs, **names.addresses}, port_groups={**policies, **names.port_groups}
    )
