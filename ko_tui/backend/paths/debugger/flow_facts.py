"""What the loaded flows add to the stages of a trace: the members of sets, and the tables that use registers."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache, partial

from msgspec import Struct, field

from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.flows.named_sets import NamedSet, SetMember
from ko_tui.backend.model.simulator import SIMULATOR_LOCK
from ko_tui.ovn.explain.flow_names import find_names
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.register_map import REGISTER_MARKS, RegisterUse, register_map
from ko_tui.ovn.explain.table_use import TableRef, scan_table
from ko_tui.ovn.explain.trace.match_clauses import alternatives
from ko_tui.ovn.language.match import AddressSet, Expression
from ko_tui.ovn.layout.releases import pipeline_of
from ko_tui.ovn.simulate.clauses import judge
from ko_tui.ovn.simulate.flow_columns import BODY_DECODER, ORIGIN_DECODER
from ko_tui.ovn.simulate.rivals import Rival
from ko_tui.ovn.versions import OvnVersion, nearest
lazy from ko_tui.backend.paths.connection.rows import WholePath
lazy from ko_tui.ovn.explain.model import ExplainedStage
lazy from ko_tui.ovn.simulate.flow_index import FlowIndex, Step
lazy from ko_tui.ovn.simulate.southbound import Southbound


class FlowFacts(Struct, frozen=True):
    """Facts about the stages of one path. Without a local copy of the flows, it has only the ``names``.

    ``sets`` are by ``$name`` and ``@name``, and ``registers`` by datapath. ``held`` has the results of the alternatives
    in a match, by the index of its stage.
    """

    version: OvnVersion
    names: ObjectNames = field(default_factory=ObjectNames)
    sets: Mapping[str, NamedSet] = {}
    registers: Mapping[str, Sequence[RegisterUse]] = {}
    held: Mapping[int, Mapping[Expression, bool | None]] = {}

    @classmethod
    def without_flows(cls, path: WholePath) -> FlowFacts:
        """Return the facts that the trace has itself."""
        return cls(nearest(path.result.explained.version))

    def context(self, stage: ExplainedStage) -> MatchContext:
        """Return what decides the meaning of the names in a stage."""
        return MatchContext(
            self.version, stage.stage.name, self.names.for_match(stage.stage.match, self.version)
        )

    def register_use(self, stage: ExplainedStage, name: str) -> RegisterUse | None:
        """Return the tables of a stage's pipeline that use a register in the same meaning; None if they are unknown."""
        register = self.context(stage).register(name)
        wanted = (name, pipeline_of(stage.stage.name), register.key if register else "")
        uses = self.registers.get(stage.datapath, ())
        return next((use for use in uses if (use.name, use.pipeline, use.key) == wanted), None)


def find_flow_facts(path: WholePath, names: ObjectNames) -> FlowFacts:
    """Return the facts about a path, from the flows that its simulation used. This sends no request."""
    version = FlowFacts.without_flows(path).version
    simulations = [leg.simulation for leg in path.result.path.all_legs if leg.simulation]
    index = next((each.index for each in simulations if each.index), None)
    if index is None:
        return FlowFacts(version, names)
    steps = {id(step.visited): step for simulation in simulations for step in simulation.steps}
    stages = path.stages
    with SIMULATOR_LOCK:
        held = {
            number: _held(stage, step, version)
            for number, stage in enumerate(stages)
            if (step := steps.get(id(stage.stage)))
        }
    datapaths = dict.fromkeys(stage.datapath for stage in stages)
    registers = {name: _registers(index, name, version) for name in datapaths}
    return FlowFacts(version, names, dict(_sets(stages, index.southbound, names)), registers, held)


def _held(stage: ExplainedStage, step: Step, version: OvnVersion) -> dict[Expression, bool | None]:
    terms = list(alternatives(stage.stage.match, version))
    if not terms or step.flow is None:
        return {}
    view = Rival(step.flow, step, "wins").view
    return {term: judge(term, view) for term in terms}


def _registers(index: FlowIndex, name: str, version: OvnVersion) -> list[RegisterUse]:
    datapath = index.southbound.datapath(name)
    if datapath is None:
        return []
    uses = []
    for (pipeline, number), uuids in index.flows_of(datapath).items():
        check_cancelled()
        ids = dict(index.rows.struct(uuids[0], ORIGIN_DECODER).external_ids[1])
        bodies = (index.rows.struct(uuid, BODY_DECODER) for uuid in uuids)
        texts = (f"{body.match} {body.actions}" for body in bodies)
        flows = (text for text in texts if any(mark in text for mark in REGISTER_MARKS))
        uses.append(scan_table(TableRef(pipeline, number, ids.get("stage-name", "")), flows))
    return register_map(uses, version)


def _sets(
    stages: Sequence[ExplainedStage], southbound: Southbound, names: ObjectNames
) -> Iterator[tuple[str, NamedSet]]:
    ports_of = cache(partial(_group_ports, southbound))
    matches = {
        span.name: stage.stage.match
        for stage in stages
        for span in find_names(stage.stage.match)
        if span.name.kind in ("set", "group")
    }
    for (kind, reference), match in matches.items():
        name = reference[1:]
        owners = names.for_match(match, southbound.version)
        if kind == "group" and (ports := ports_of(name)):
            members = [SetMember(port, names.port(port)) for port in ports]
            yield reference, NamedSet("port_group", name, members, owners.port_group(name))
        elif kind == "set" and (addresses := southbound.address_sets.get(name)) is not None:
            members = [SetMember(address, names.addresses.get(address)) for address in addresses]
            group, _ = AddressSet(name).port_group or ("", 0)
            group = group if ports_of(group) else ""
            owner = owners.port_group(group) if group else owners.address_set(name)
            yield reference, NamedSet("address_set", name, members, owner, group)


def _group_ports(southbound: Southbound, name: str) -> list[str]:
    """Return the ports of a group. It has a row ``KEY_NAME`` for each switch with such ports."""
    rows = southbound.port_groups.items()
    return sorted(port for key, ports in rows if name in (key, key.partition("_")[2]) for port in ports)
