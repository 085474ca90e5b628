"""The tables of one switch or router, with their flows merged into rules."""

from collections import ChainMap
from collections.abc import Callable, Collection, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.names.trace_names import trace_names
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.rule_groups import RuleGroup, RuleShape, group_rules
from ko_tui.ovn.explain.rules import Twins, holds_acls, is_own_acl, merge_twins, rule_shape
from ko_tui.ovn.layout.releases import infer_version
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.lflow_list import StageFlows
from ko_tui.ovn.versions import DEFAULT, OvnVersion


class RuleTable[R](Struct, frozen=True):
    """One table with its rules, the highest priority first. ``count`` is the number of their flows.

    ``taken`` has the indexes of the groups that a traced packet matched; each of them is a single rule.
    """

    pipeline: str
    number: int
    stage: str
    groups: Sequence[RuleGroup[R]]
    count: int
    taken: Sequence[int] = ()
    first_own: int = 0  # the index of the first group that is not one of OVN's built-in ACLs
    is_idle: bool = False  # it only continues to the next table
    packets: int | None = None  # that its flows have matched, if they were counted
    drops: int | None = None

    @property
    def rules(self) -> list[R]:
        return [rule for group in self.groups for rule in group.rules]


class Pipelines(Struct, frozen=True):
    """The tables of a datapath, ingress first.

    ``version`` is the OVN release that made them. ``taken`` has the UUIDs of the flows that a traced packet matched.
    """

    tables: Sequence[RuleTable[Twins]] = ()
    version: OvnVersion = DEFAULT
    names: ObjectNames = field(default_factory=ObjectNames)
    taken: frozenset[str] = frozenset()

    @property
    def count(self) -> int:
        """The number of flows."""
        return sum(table.count for table in self.tables)

    def matching(self, test: Callable[[bytes], object]) -> list[RuleTable[Twins]]:
        """Return the tables with only the flows whose lines pass a test, and without those that become empty."""
        tables = []
        for table in self.tables:
            groups = [kept for group in table.groups for kept in _matching(group, test, self.version)]
            if groups:
                tables.append(_with_groups(table, groups, self.taken))
        return tables


def _matching(
    group: RuleGroup[Twins], test: Callable[[bytes], object], version: OvnVersion
) -> list[RuleGroup[Twins]]:
    rules = [kept for twins in group.rules if (kept := tuple(filter(test, twins)))]
    return [group] if rules == group.rules else group_rules(rules, lambda rule: rule_shape(rule, version))


def uuid_of(line: bytes) -> str:
    """Return the first digits of the UUID on a line of lflow-list, which starts with "  uuid=0x"."""
    return line[9:17].decode(errors="replace")


def _is_taken(rule: Twins, taken: frozenset[str]) -> bool:
    return bool(taken) and any(uuid_of(line) in taken for line in rule)


def _grouped(rules: Sequence[Twins], taken: frozenset[str], version: OvnVersion) -> list[RuleGroup[Twins]]:
    """Return the rules in groups. One that a traced packet matched stays by itself."""
    return group_rules(
        rules, lambda rule: RuleShape((), (), rule) if _is_taken(rule, taken) else rule_shape(rule, version)
    )


def _with_groups(
    table: RuleTable[Twins], groups: Sequence[RuleGroup[Twins]], taken: frozenset[str]
) -> RuleTable[Twins]:
    indexes = [index for index, group in enumerate(groups) if _is_taken(group.rules[0], taken)]
    own = (index for index, group in enumerate(groups) if is_own_acl(group.rules[0]))
    first_own = next(own, 0) if holds_acls(table.stage) else 0
    count = sum(len(rule) for group in groups for rule in group.rules)
    return replace(table, groups=groups, count=count, taken=indexes, first_own=first_own)


class TracedFlows(Struct, frozen=True):
    """The way of a packet through a datapath.

    ``uuids`` are of the flows in its trace. ``omitted`` has the pipeline and number of the other tables that it passed.
    """

    uuids: Sequence[str] = ()
    omitted: Collection[tuple[str, int]] = ()

    def all_uuids(self, stages: Sequence[StageFlows]) -> frozenset[str]:
        """Return the UUIDs of all flows that the packet matched."""
        uuids = set(self.uuids)
        for stage in stages:
            if (stage.pipeline, stage.table) in self.omitted:
                defaults = [line for line in stage.lines if line.endswith(b"match=(1), action=(next;)")]
                uuids.update(uuid_of(line) for line in defaults[:1])
        return frozenset(uuids - {""})


def build_pipelines(
    stages: Sequence[StageFlows],
    endpoints: Sequence[Endpoint] = (),
    policies: Mapping[str, ObjectRef] | None = None,
    taken: frozenset[str] = frozenset(),
    datapath: str = "",
) -> Pipelines:
    """Return the tables of a ``datapath``. ``endpoints`` provide the names of ports and addresses.

    ``policies`` are the owners of port groups.
    """
    version = infer_version((stage.stage, stage.table) for stage in stages) or DEFAULT
    names = names_in_flows(endpoints, policies or {})
    names = names_by_datapath(endpoints, names).get(datapath, names)
    tables = []
    for stage in stages:
        is_idle = all(line.endswith(b"action=(next;)") for line in stage.lines)
        table = RuleTable[Twins](stage.pipeline, stage.table, stage.stage, (), 0, is_idle=is_idle)
        rules = merge_twins(stage.stage, stage.lines, version, names)
        tables.append(_with_groups(table, _grouped(rules, taken, version), taken))
    return Pipelines(tables, version, names, taken)


def cached_endpoints(cluster: Cluster) -> Sequence[Endpoint]:
    """Return the endpoints that are available without a request to the cluster. There may be none."""
    if cluster.live:
        cached = cluster.known_inventory()
        return cached.value.endpoints if cached is not None else ()
    try:
        return cluster.inventory().endpoints
    except KoError:  # a database file has no pods
        return ()


def datapath_names(cluster: Cluster, datapath: str) -> ObjectNames:
    """Return the names for the flows of one switch or router, without a request to the cluster."""
    endpoints = cached_endpoints(cluster)
    names = names_in_flows(endpoints, {})
    return names_by_datapath(endpoints, names).get(datapath, names)


def names_in_flows(endpoints: Sequence[Endpoint], policies: Mapping[str, ObjectRef]) -> ObjectNames:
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


def names_by_datapath(endpoints: Sequence[Endpoint], names: ObjectNames) -> dict[str, ObjectNames]:
    """Return ``names`` for each switch and router, with the owners there of the addresses that several VPCs use."""
    ambiguous: dict[str, list[Endpoint]] = {}
    for endpoint in endpoints:
        if endpoint.vpc and not names.addresses.keys() >= set(endpoint.ips):
            ambiguous.setdefault(endpoint.vpc, []).append(endpoint)
    unique = dict(names.addresses)
    by_vpc = {
        vpc: replace(names, addresses=ChainMap(unique, dict(trace_names(own).addresses)))
        for vpc, own in ambiguous.items()
    }
    return by_vpc | {
        endpoint.switch: by_vpc[endpoint.vpc] for endpoint in endpoints if endpoint.vpc in by_vpc
    }
