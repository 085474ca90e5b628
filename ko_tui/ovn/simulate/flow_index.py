"""The logical flows of a southbound database, indexed by datapath, pipeline and table, and decoded on demand."""

import re
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from functools import cache
from sys import intern

import msgspec

from ko_tui.ovn.language.action_forms import unknown_call
from ko_tui.ovn.language.action_parser import parse as parse_actions
from ko_tui.ovn.language.actions import DROP, Action, Next, Pipeline, UnknownAction
from ko_tui.ovn.language.lexer import LanguageError, quote
from ko_tui.ovn.language.match import Compare
from ko_tui.ovn.language.match_cache import forget_matches
from ko_tui.ovn.language.match_parser import parse as parse_match
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.output.trace_model import Stage as Visited
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.ovsdb.order import RowPlaces, bucket, chain, mask_for
from ko_tui.ovn.simulate.classifier import Classifier
from ko_tui.ovn.simulate.conntrack import connection_view
from ko_tui.ovn.simulate.flow_columns import BODY_DECODER, ORIGIN_DECODER, FlowBody
from ko_tui.ovn.simulate.flow_locations import (
    FlowsByOwner,
    StageKey,
    locate_flows,
    locations_of_flow,
)
from ko_tui.ovn.simulate.matching import (
    Scope,
    Test,
    UnknownName,
    all_of,
    always,
    compile_match,
    never,
)
from ko_tui.ovn.simulate.packet_state import NO_NODE, Eth, Proto, State
from ko_tui.ovn.simulate.prerequisites import prerequisites
from ko_tui.ovn.simulate.southbound import Datapath, Southbound
from ko_tui.util.regex import regex

_LOG = regex(r"log\([^)]*\); *")


def is_arp_or_nd(match: str) -> bool:
    """Return whether a match applies only to ARP or neighbour discovery. Each switch port has several."""
    return match.startswith(("arp.", "nd_ns ", "nd_ns_mcast ")) and "||" not in match


_VARIABLE = regex(r"\^(\w+)")
_STRING = regex(r'"((?:[^"\\]|\\.)*)"')
_intern_int = cache(int)  # one object for the priority of thousands of flows


class CompiledFlow(msgspec.Struct, eq=False):
    """A logical flow in one datapath. Its match and actions are compiled on first use."""

    uuid: str
    priority: int
    stage: FlowTable
    match: str
    actions_text: str
    test: Test | None = None
    actions: Sequence[Action] = ()
    shown: Visited | None = None  # the flow as traces print it, cached
    broken: str = ""  # why ovn-trace would leave the flow out
    filled: Mapping[int, CompiledFlow] | None = None  # by node, with its template variables filled in
    written: str = ""  # of a filled-in flow: its match and actions in the database
    trivial: bool = False  # matches everything and only runs "next;", so traces omit it
    ids: dict[str, str] | None = None  # external_ids, cached
    compares_connection: bool = False  # see ``connection_view``

    @property
    def rank(self) -> tuple[int, int]:
        """See ``FlowIndex.rank``."""
        return self.stage.index.rank(self.uuid, self.priority)

    @property
    def external_ids(self) -> dict[str, str]:
        """Return the flow's external_ids."""
        if self.ids is None:
            ids = self.stage.index.rows.struct(self.uuid, ORIGIN_DECODER).external_ids
            self.ids = {intern(key): intern(value) for key, value in ids[1]}
        return self.ids

    @property
    def name(self) -> str:
        """Return the stage's name, ``ls_in_acl``."""
        return self.external_ids.get("stage-name", "")

    @property
    def source(self) -> str:
        """Return the line of northd's code that made the flow."""
        return self.external_ids.get("source", "")

    def matches(self, state: State) -> bool:
        """Return whether the packet matches; False for a flow that ovn-trace cannot read."""
        test = self.test
        if test is None:
            test = self.stage.compile(self)
        return test(state)

    def ready(self) -> None:
        """Compile the flow, unless it is compiled already."""
        if self.test is None:
            self.stage.compile(self)


class Step(msgspec.Struct, eq=False):
    """A visit to a table: the packet on arrival, the flow that it hit (None: implicit drop), and the output."""

    datapath: Datapath
    pipeline: Pipeline
    table: int
    state: State
    flow: CompiledFlow | None
    visited: Visited


class _Matches(msgspec.Struct):
    """The matches of some flows, without the ``deferred`` ones."""

    by_uuid: dict[str, str] = {}
    deferred: list[str] = []
    compares_connection: bool = False

    @classmethod
    def of(cls, rows: Table, uuids: Iterable[str], *, defer: bool = True) -> _Matches:
        matches = cls()
        for uuid in uuids:
            body = rows.struct(uuid, BODY_DECODER)
            if defer and is_arp_or_nd(body.match):
                matches.deferred.append(uuid)
            else:
                matches.by_uuid[uuid] = body.match
                matches.compares_connection |= body.compares_connection
        return matches


class FlowTable:
    """One table of one pipeline of one datapath."""

    def __init__(self, index: FlowIndex, datapath: Datapath, pipeline: Pipeline, table: int) -> None:
        self.index = index
        self.datapath = datapath
        self.pipeline: Pipeline = pipeline
        self.table = table
        self._name: str | None = None
        self._uuids: list[str] = []
        self._loaded: dict[str, CompiledFlow] = {}
        self.scope = index.scope(datapath)
        self.missing_sets: dict[str, Test] = {}
        """The matches compiled so far that name an unknown address set, each with a test whether it might match."""
        self._deferred: list[str] = []
        self._classifier = Classifier(self.scope, index.groups_of(datapath), self._load)
        self.compares_connection = False  # whether any of its flows does
        self.is_trivial = False  # known to pass on every packet unchanged, as most tables do

    @property
    def name(self) -> str | None:
        """Return the stage's name; None when the datapath has no flow in it."""
        if not self._uuids:
            self._add_deferred()
        if self._name is None and self._uuids:
            first = min(self._uuids, key=lambda uuid: self.index.rank(uuid, self._body(uuid).priority))
            self._name = self._load(first).name
        return self._name

    @property
    def flows(self) -> list[CompiledFlow]:
        """Load and return the flows, without those for ARP and neighbour discovery until a packet needs them."""
        return list(map(self._load, self._uuids))

    def all_flows(self) -> list[CompiledFlow]:
        """Return all flows, including those for ARP and neighbour discovery."""
        self._add_deferred()
        return self.flows

    def _add_deferred(self) -> None:
        if deferred := self._deferred:
            self._deferred = []
            self.add(deferred, defer=False)

    def _body(self, uuid: str) -> FlowBody:
        return self.index.rows.struct(uuid, BODY_DECODER)

    def _load(self, uuid: str) -> CompiledFlow:
        flow = self._loaded.get(uuid)
        if flow is None:
            body = self._body(uuid)
            # The datapaths of a group have the same flows.
            flow = self._loaded[uuid] = CompiledFlow(
                uuid, _intern_int(body.priority), self, intern(body.match), intern(body.actions)
            )
            flow.compares_connection = body.compares_connection
        return flow

    def matching(self, state: State) -> Sequence[CompiledFlow]:
        """Return the flow that the packet hits, then its rivals in UUID order.

        A rival matches with the same priority and has different actions, apart from logging.
        """
        if self._deferred and (
            state["eth.type"] not in (Eth.IP, Eth.IPV6) or state["nw_proto"] == Proto.ICMPV6
        ):
            self._add_deferred()
        flows = self._classifier.matching(state)
        if self.compares_connection and (view := connection_view(state)) is not state:
            flows = self._matching_on_node(state, view)
        if len(flows) < 2:
            return flows
        hit = self.index.first(flows)
        actions = _LOG.sub("", hit.actions_text)
        rivals = [flow for flow in flows if _LOG.sub("", flow.actions_text) != actions]
        return hit, *sorted(rivals, key=lambda flow: flow.uuid)

    def _matching_on_node(self, state: State, view: State) -> Sequence[CompiledFlow]:
        """Return the matching flows of the highest priority, where some compare ``view`` and the others ``state``."""
        flows = [
            *self._classifier.matching(view, lambda flow: flow.compares_connection),
            *self._classifier.matching(state, lambda flow: not flow.compares_connection),
        ]
        highest = max((flow.priority for flow in flows), default=0)
        return [flow for flow in flows if flow.priority == highest]

    def lookup(self, state: State) -> CompiledFlow | None:
        """Return the flow that the packet hits, or None."""
        return next(iter(self.matching(state)), None)

    def remove(self, gone: Container[str]) -> None:
        """Remove flows by UUID. The index must still have their old rows."""
        matches = {uuid: self._body(uuid).match for uuid in self._uuids if uuid in gone}
        self._classifier.remove(matches)
        for uuid in matches:
            self._loaded.pop(uuid, None)
        self._uuids = [uuid for uuid in self._uuids if uuid not in gone]
        self._deferred = [uuid for uuid in self._deferred if uuid not in gone]
        self._name = None
        self.is_trivial = False

    def add(self, uuids: Iterable[str], *, defer: bool = True) -> None:
        """Add flows by UUID. ``defer`` postpones ARP and ND flows."""
        self.add_matches(_Matches.of(self.index.rows, uuids, defer=defer))

    def add_matches(self, matches: _Matches) -> None:
        self._deferred += matches.deferred
        self.compares_connection |= matches.compares_connection
        self._uuids += matches.by_uuid
        self._classifier.add(matches.by_uuid)
        self._name = None
        self.is_trivial = False

    def compile(self, flow: CompiledFlow) -> Test:
        """Parse a flow's match and actions; a flow that cannot be read never matches."""
        try:
            flow.test = self._test_of(flow)
            flow.actions = self.index.actions(flow.actions_text, self.pipeline, self.table)
        except (LanguageError, UnknownName) as error:
            flow.broken = f"{error}"
            if isinstance(error, UnknownName) and flow.broken.startswith("$"):
                tree = parse_match(flow.match, version=self.scope.version)
                self.missing_sets[flow.match] = compile_match(tree, self.scope.partial(None)[1])
            flow.test = self._compile_template(flow) if "^" in f"{flow.match}{flow.actions_text}" else never
        flow.trivial = (
            flow.test is always
            and len(flow.actions) == 1
            and isinstance(flow.actions[0], Next)
            and flow.actions[0].target(self.pipeline, self.table)[1] == self.table + 1
        )
        self.is_trivial = len(self._uuids) == 1 and self.flows[0].trivial and not self._deferred
        return flow.test

    def _test_of(self, flow: CompiledFlow) -> Test:
        """Return the test of a match with the prerequisites of its actions. Raises LanguageError and UnknownName."""
        key = flow.match, flow.actions_text
        if test := self.index.shared_tests.get(key):
            return test
        version = self.scope.version
        tree = parse_or_none(flow.match, version) or parse_match(flow.match, version=version)
        match = compile_match(tree, self.scope)
        actions = self.index.actions(flow.actions_text, self.pipeline, self.table)
        needed = prerequisites(
            actions, self.scope.symbols, any_family=not self.index.southbound.before("25.03")
        )
        if any(isinstance(action, UnknownAction) for action in actions):
            match = all_of([match, lambda state: state["chassis"] != 0])  # ovn-trace skips the flow
        test = all_of([match, *map(self.scope.predicate, needed)])
        if '"' not in flow.match and "@" not in flow.match:
            self.index.shared_tests[key] = test
        return test

    def _compile_template(self, flow: CompiledFlow) -> Test:
        """Return the test of a flow with template variables, which nodes fill in and ovn-trace does not."""
        filled: dict[int, CompiledFlow] = {}
        for node, variables in self.index.southbound.variables().items():
            texts = [_fill_in(text, variables) for text in (flow.match, flow.actions_text)]
            if "^" not in "".join(texts):
                variant = msgspec.structs.replace(
                    flow,
                    match=texts[0],
                    actions_text=texts[1],
                    test=None,
                    written=f"{flow.match} {flow.actions_text}",
                )
                self.compile(variant)
                filled[node] = variant
        flow.filled = filled

        def matches(state: State) -> bool:
            variant = filled.get(max(state["chassis"], NO_NODE))
            return variant is not None and variant.matches(state)

        return matches


def _fill_in(text: str, variables: Mapping[str, str]) -> str:
    return _VARIABLE.sub(lambda name: variables.get(name[1], name[0]), text)


class FlowIndex:
    """The location of every logical flow, and the tables that have been loaded so far."""

    def __init__(self, southbound: Southbound, flows_by_owner: FlowsByOwner | None = None) -> None:
        self.southbound = southbound
        self.rows = southbound.database.table("Logical_Flow")
        self.mask = mask_for(len(self.rows))
        self._row_places: RowPlaces | None = None
        self.flows_by_owner = locate_flows(self.rows) if flows_by_owner is None else flows_by_owner
        self._groups: dict[str, list[str]] = {}  # datapath -> datapath groups
        self._stages: dict[tuple[str, str, int], FlowTable] = {}
        self._scopes: dict[str, Scope] = {}
        self._tests: dict[Compare, Test] = {}  # see Scope.shared_tests
        self._members: dict[str, dict[int, tuple[str, ...]]] = {}
        self._actions: dict[tuple[str, str, int], list[Action]] = {}
        self._texts: dict[str, str] = {}
        self._of_groups: dict[tuple[str, StageKey], _Matches] = {}
        self.shared_tests: dict[tuple[str, str], Test] = {}
        """By match and actions, the tests that name no port, and so hold for every datapath."""
        for row in southbound.database.table("Logical_DP_Group").rows():
            for datapath in row["datapaths"]:
                self._groups.setdefault(datapath, []).append(row["_uuid"])

    def updated(self, southbound: Southbound, flows: Collection[str]) -> FlowIndex:
        """Return the index of ``southbound``, in which the flows with these UUIDs changed.

        If ``southbound`` is this index's own object, only flows changed, and the loaded tables move to the new index.
        This one loads its own again if it is used afterwards.
        """
        forget_matches([self.rows.struct(uuid, BODY_DECODER).match for uuid in flows if uuid in self.rows])
        if len(flows) > len(self.rows):
            return FlowIndex(southbound)
        flows_by_owner = dict(self.flows_by_owner)
        copied = set[str]()
        rows = southbound.database.table("Logical_Flow")
        touched: dict[tuple[str, StageKey], set[str]] = {}
        for uuid in flows:
            before = locations_of_flow(self.rows, uuid)
            after = locations_of_flow(rows, uuid)
            for location in before | after:
                touched.setdefault(location, set()).add(uuid)
            for owner, key in before ^ after:
                if owner not in copied:
                    copied.add(owner)
                    tables = flows_by_owner.get(owner, {})
                    flows_by_owner[owner] = {table: [*uuids] for table, uuids in tables.items()}
                if (owner, key) in after:
                    flows_by_owner[owner].setdefault(key, []).append(uuid)
                else:
                    flows_by_owner[owner][key].remove(uuid)
        index = FlowIndex(southbound, flows_by_owner)
        if southbound is self.southbound:
            index._adopt_tables(self, touched)
        return index

    def _adopt_tables(self, previous: FlowIndex, touched: Mapping[tuple[str, StageKey], set[str]]) -> None:
        """Take over the caches and loaded tables of ``previous``, and reload the ``touched`` flows in them."""
        self._scopes = previous._scopes
        self._tests = previous._tests
        self._members = previous._members
        self._actions = previous._actions
        self._stages = previous._stages
        previous._stages = {}
        for (datapath, pipeline, table), stage in self._stages.items():
            key = (pipeline, table)
            changed = set[str]()
            present = set[str]()
            for owner in (datapath, *previous._groups.get(datapath, ())):
                if (owner, key) in touched:
                    changed |= touched[owner, key]
                    present.update(self.flows_by_owner[owner].get(key, ()))
            if changed:
                stage.remove(changed)
            stage.index = self
            if added := changed & present:
                stage.add(sorted(added))

    def stage(self, datapath: Datapath, pipeline: Pipeline, table: int) -> FlowTable:
        """Return a stage of a datapath, without flows when the datapath has none there."""
        key = (datapath.uuid, pipeline, table)
        stage = self._stages.get(key)
        if stage is None:
            stage = self._stages[key] = FlowTable(self, datapath, pipeline, table)
            stage.add(self.flows_by_owner.get(datapath.uuid, {}).get((pipeline, table), ()))
            for group in self._groups.get(datapath.uuid, ()):
                if (pipeline, table) in self.flows_by_owner.get(group, ()):
                    stage.add_matches(self._of_group(group, (pipeline, table)))
        return stage

    def flows_of(self, datapath: Datapath) -> dict[StageKey, list[str]]:
        """Return the UUIDs of the flows of a datapath, by table, without loading any table."""
        tables: dict[StageKey, list[str]] = {}
        for owner in (datapath.uuid, *self._groups.get(datapath.uuid, ())):
            for key, uuids in self.flows_by_owner.get(owner, {}).items():
                if uuids:
                    tables.setdefault(key, []).extend(uuids)
        return tables

    def _of_group(self, group: str, key: StageKey) -> _Matches:
        """Return the matches of a datapath group in one table. They are decoded once for all its datapaths."""
        if (group, key) not in self._of_groups:
            self._of_groups[group, key] = _Matches.of(self.rows, self.flows_by_owner[group][key])
        return self._of_groups[group, key]

    def rank(self, uuid: str, priority: int) -> tuple[int, int]:
        """Return the order in which ovn-trace tries flows: by priority, then by the bucket of its IDL's table."""
        return -priority, bucket(uuid, self.mask)

    def first(self, flows: Sequence[CompiledFlow]) -> CompiledFlow:
        """Return the one of several flows that ovn-trace tries first."""
        rank = min(flow.rank for flow in flows)
        equal = [flow for flow in flows if flow.rank == rank]
        if len(equal) == 1:
            return equal[0]
        self._row_places = self._row_places or RowPlaces(self.rows, len(self.rows))
        return chain([(self._row_places.of(flow.uuid), flow) for flow in equal], len(self.rows))[0]

    def scope(self, datapath: Datapath) -> Scope:
        """Return the scope that resolves names in the matches of a datapath."""
        scope = self._scopes.get(datapath.uuid)
        if scope is None:
            southbound = self.southbound
            scope = self._scopes[datapath.uuid] = Scope(
                southbound.version,
                southbound.address_sets.get,
                lambda group: southbound.group_ports(datapath.tunnel_key, group),
                lambda port: southbound.port_number(datapath, port),
                southbound.resident,
                southbound.chassis_of,
            )
            scope.shared_tests = self._tests
        return scope

    def groups_of(self, datapath: Datapath) -> dict[int, tuple[str, ...]]:
        """Return the port groups of each port of a datapath, by port key."""
        groups = self._members.get(datapath.uuid)
        if groups is None:
            prefix = f"{datapath.tunnel_key}_"
            southbound = self.southbound
            gathered = dict[int, list[str]]()
            for name, ports in southbound.port_groups.items():
                if name.startswith(prefix):
                    for port in ports:
                        number = southbound.port_number(datapath, port)
                        if number is not None:
                            gathered.setdefault(number, []).append(intern(name[len(prefix) :]))
            groups = self._members[datapath.uuid] = {k: tuple(v) for k, v in gathered.items()}
        return groups

    def actions(self, text: str, pipeline: Pipeline, table: int) -> list[Action]:
        """Return the parsed actions of a flow; equal texts share them. Raises ActionError."""
        key = (text, pipeline, table)
        actions = self._actions.get(key)
        if actions is None:
            actions = self._actions[key] = self._parse_actions(text, pipeline, table)
        return actions

    def _parse_actions(self, text: str, pipeline: Pipeline, table: int) -> list[Action]:
        version = self.southbound.version
        try:
            parsed = parse_actions(text, version=version, pipeline=pipeline, table=table)
        except LanguageError as error:
            # A release between two known ones may support more actions than the older one.
            parsed = parse_actions(text, version=version, pipeline=pipeline, table=table, strict=False)
            # The nodes of a newer release run its new actions, so only an invalid one excludes the flow.
            if any(isinstance(action, UnknownAction) and not unknown_call(action.text) for action in parsed):
                raise error from None
        return [] if parsed == [DROP] else parsed

    def friendly(self, text: str) -> str:
        """Return a match or action with each port's friendly name."""
        friendly = self._texts.get(text)
        if friendly is None:
            friendly = text if '"' not in text else _STRING.sub(self._friendly_string, text)
            self._texts[text] = friendly
        return friendly

    def _friendly_string(self, string: re.Match[str]) -> str:
        port = self.southbound.ports.get(string[1])
        if port is None or port.friendly == string[1]:
            return string[0]
        return quote(port.friendly)
