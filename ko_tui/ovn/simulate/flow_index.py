"""Logical flows of a southbound database, found by datapath, pipeline and table, decoded when they are needed."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

import msgspec

from ko_tui.ovn.language.action_parser import parse as parse_actions
from ko_tui.ovn.language.actions import DROP, Action, Next, Pipeline, UnknownAction
from ko_tui.ovn.language.lexer import LanguageError, quote
from ko_tui.ovn.language.match_parser import parse as parse_match
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.output.trace_model import Stage as Visited
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.ovsdb.order import RowPlaces, bucket, chain, mask_for
from ko_tui.ovn.simulate.matching import (
    Scope,
    Test,
    UnknownName,
    all_of,
    always,
    compile_match,
    never,
)
from ko_tui.ovn.simulate.packet_state import Eth, Proto, State
from ko_tui.ovn.simulate.prerequisites import prerequisites
from ko_tui.ovn.simulate.signature import Dimension, Key, signature
from ko_tui.ovn.simulate.southbound import Datapath, Southbound
from ko_tui.util.regex import regex

_LOG = regex(r"log\([^)]*\); *")


class Group:
    """Flows whose matches test the same bits."""

    __slots__ = ("buckets", "dimensions", "port_group", "priority", "signature")

    def __init__(self, dimensions: tuple[Dimension, ...]) -> None:
        self.signature = dimensions
        self.dimensions = tuple(d for d in dimensions if d[1])
        self.port_group = next((d[0] for d in dimensions if not d[1]), "")
        self.buckets: dict[Key, list[CompiledFlow]] = {}
        self.priority = 0  # the highest of its flows

    def candidates(self, state: State, members: Mapping[int, tuple[str, ...]]) -> Sequence[CompiledFlow]:
        """Return the flows that may match, by priority within each bucket."""
        key = tuple([state[name] & mask for name, mask in self.dimensions])
        if not self.port_group:
            return self.buckets.get(key, ())
        names = members.get(state[self.port_group], ())
        return [flow for name in names for flow in self.buckets.get((*key, name), ())]


class Classifier:
    """The flows of one stage, ready for look-ups."""

    def __init__(self, scope: Scope, members: Mapping[int, tuple[str, ...]]) -> None:
        self.members = members
        self._scope = scope
        self._groups: dict[tuple[Dimension, ...], Group] = {}
        self.groups: list[Group] = []

    def change(self, removed: Iterable[CompiledFlow], added: Iterable[CompiledFlow]) -> None:
        """Remove some flows and add others."""
        touched: dict[Group, set[Key]] = {}
        for flows, change in ((removed, list.remove), (added, list.append)):
            for flow in flows:
                for group, key in self._home(flow):
                    change(group.buckets.setdefault(key, []), flow)
                    touched.setdefault(group, set()).add(key)
        for group, keys in touched.items():
            for key in keys:
                if bucket := group.buckets[key]:
                    bucket.sort(key=lambda flow: -flow.priority)
                else:
                    del group.buckets[key]
            if group.buckets:
                group.priority = max(bucket[0].priority for bucket in group.buckets.values())
            else:
                del self._groups[group.signature]
        self.groups = sorted(self._groups.values(), key=lambda group: -group.priority)
        only = [
            flow for group in self.groups[:2] for bucket in [*group.buckets.values()][:2] for flow in bucket
        ]
        self._sole = only[0] if len(only) == 1 else None  # most tables have one flow that goes on to the next

    def _home(self, flow: CompiledFlow) -> Iterator[tuple[Group, Key]]:
        """Yield the flow's group and key; nothing when it names a port that this datapath does not have."""
        bits = signature(flow.match, self._scope)
        if bits is not None:
            dimensions, key = bits
            group = self._groups.get(dimensions)
            if group is None:
                group = self._groups[dimensions] = Group(dimensions)
            yield group, key

    def matching(self, state: State) -> tuple[CompiledFlow, ...]:
        """Return the flow that the packet hits, and those that match as well: of its priority, with other actions.

        Other actions for logging do not count. These flows are in the order of their UUIDs.
        """
        if self._sole is not None:
            return (self._sole,) if self._sole.matches(state) else ()
        found: list[CompiledFlow] = []
        priority = -1  # of those found
        for group in self.groups:
            if priority > group.priority:
                break
            for flow in group.candidates(state, self.members):
                if priority > flow.priority:
                    if not group.port_group:
                        break
                elif flow.matches(state):
                    found = [*found, flow] if priority == flow.priority else [flow]
                    priority = flow.priority
        if len(found) < 2:
            return tuple(found)
        best = found[0].stage.index.first(found)
        actions = _LOG.sub("", best.actions_text)
        others = [flow for flow in found if _LOG.sub("", flow.actions_text) != actions]
        return best, *sorted(others, key=lambda flow: flow.uuid)


def is_arp_or_nd(match: str) -> bool:
    """Return whether a match is one for ARP or neighbour discovery alone: each port of a large switch has several."""
    return match.startswith(("arp.", "nd_ns ")) and "||" not in match


_VARIABLE = regex(r"\^(\w+)")
_STRING = regex(r'"((?:[^"\\]|\\.)*)"')
_shared = cache(int)  # one object for the priority of thousands of flows


class _Head(msgspec.Struct, gc=False):
    """What of a Logical_Flow says where it belongs."""

    pipeline: str = ""
    table_id: int = 0
    logical_datapath: list[Any] = []
    logical_dp_group: list[Any] = []


class _Body(msgspec.Struct, gc=False):
    """What a packet meets."""

    priority: int = 0
    match: str = ""
    actions: str = ""


class _Origin(msgspec.Struct, gc=False):
    """Where it comes from."""

    external_ids: tuple[Any, ...] = ()


_head = msgspec.json.Decoder(_Head)
_body = msgspec.json.Decoder(_Body)
_origin = msgspec.json.Decoder(_Origin)


def _homes_of(head: _Head) -> Iterator[tuple[str, tuple[str, int]]]:
    for reference in (head.logical_datapath, head.logical_dp_group):
        if reference and reference[0] == "uuid":
            yield reference[1], (head.pipeline, head.table_id)


class CompiledFlow(msgspec.Struct, eq=False):
    """A logical flow as one datapath has it. Large clusters have many."""

    uuid: str
    priority: int
    stage: FlowTable
    match: str
    actions_text: str
    test: Test | None = None
    actions: Sequence[Action] = ()
    shown: Visited | None = None  # with its actions, as a trace has it, once one does
    broken: str = ""  # why ovn-trace would leave the flow out
    filled: Mapping[int, CompiledFlow] | None = None  # by node, with its template variables filled in
    written: str = ""  # of a flow that is filled in: match and actions as they are in the database
    trivial: bool = False  # matches everything and goes on to the next table: not shown
    ids: dict[str, str] | None = None  # external_ids, once they were asked for

    @property
    def rank(self) -> tuple[int, int]:
        """Return the order in which ovn-trace tries flows: by priority, then by the bucket of its IDL's table."""
        return -self.priority, bucket(self.uuid, self.stage.index.mask)

    @property
    def external_ids(self) -> dict[str, str]:
        """Return what northd notes of the flow."""
        if self.ids is None:
            ids = self.stage.index.rows.struct(self.uuid, _origin).external_ids
            self.ids = dict(ids[1]) if ids else {}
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
        """Compile if that has not been done."""
        if self.test is None:
            self.stage.compile(self)


class Step(msgspec.Struct, eq=False):
    """A visit to a table: the packet as it came, the flow that it hit (None: dropped), and what is printed."""

    datapath: Datapath
    pipeline: Pipeline
    table: int
    state: State
    flow: CompiledFlow | None
    visited: Visited


class FlowTable:
    """One table of one pipeline of one datapath."""

    def __init__(self, index: FlowIndex, datapath: Datapath, pipeline: Pipeline, table: int) -> None:
        self.index = index
        self.datapath = datapath
        self.pipeline: Pipeline = pipeline
        self.table = table
        self.flows: list[CompiledFlow] = []
        """Those for ARP and neighbour discovery alone are left out until they are needed: see ``all_flows``."""
        self.scope = index.scope(datapath)
        self.without_set: dict[str, None] = {}
        """Matches that name an unknown address set, of those that were looked at: OVN leaves such a flow out."""
        self._left_out: list[str] = []
        self._classifier = Classifier(self.scope, index.groups_of(datapath))

    @property
    def name(self) -> str | None:
        """Return the stage's name; None when the datapath has no flow in it."""
        return min(self.flows, key=lambda f: f.rank).name if self.flows or self.all_flows() else None

    def all_flows(self) -> list[CompiledFlow]:
        """Return the flows with those for ARP and neighbour discovery."""
        if self._left_out:
            self.change(set(self._left_out), self._left_out, every=True)
        return self.flows

    def matching(self, state: State) -> tuple[CompiledFlow, ...]:
        """Return the flow that the packet hits, then those that match as well and do something else."""
        if self._left_out and (
            state["eth.type"] not in (Eth.IP, Eth.IPV6) or state["nw_proto"] == Proto.ICMPV6
        ):
            self.all_flows()
        return self._classifier.matching(state)

    def lookup(self, state: State) -> CompiledFlow | None:
        """Return the flow that the packet hits, or None."""
        return next(iter(self.matching(state)), None)

    def rivals(self, state: State, chosen: CompiledFlow) -> list[CompiledFlow]:
        """Return the flows of the same priority that match too and do something else, by UUID."""
        return [flow for flow in self.matching(state) if flow is not chosen]

    def change(self, gone: Container[str], new: Iterable[str], *, every: bool = False) -> None:
        """Remove flows and read others, by their UUIDs."""
        removed = [flow for flow in self.flows if flow.uuid in gone]
        added = []
        self._left_out = [uuid for uuid in self._left_out if uuid not in gone]
        for uuid in new:
            body = self.index.rows.struct(uuid, _body)
            if every or not is_arp_or_nd(body.match):
                added.append(CompiledFlow(uuid, _shared(body.priority), self, body.match, body.actions))
            else:
                self._left_out.append(uuid)
        self.flows = [*(flow for flow in self.flows if flow.uuid not in gone), *added]
        self._classifier.change(removed, added)

    def compile(self, flow: CompiledFlow) -> Test:
        """Parse a flow's match and actions; a flow that cannot be read never matches."""
        sb = self.index.southbound
        try:
            version = self.scope.version
            tree = parse_or_none(flow.match, version) or parse_match(flow.match, version=version)
            match = compile_match(tree, self.scope)
            flow.actions = self.index.actions(flow.actions_text, self.pipeline, self.table)
            needed = prerequisites(flow.actions, self.scope.symbols, any_family=not sb.before("25.03"))
            flow.test = all_of([match, *map(self.scope.predicate, needed)])
        except (LanguageError, UnknownName) as error:
            flow.broken = f"{error}"
            if flow.broken.startswith("$"):
                self.without_set[flow.match] = None
            sb.warnings.append(f"flow {flow.uuid[:8]} is left out: {error}")
            flow.test = self._filled_in(flow) if "^" in f"{flow.match}{flow.actions_text}" else never
        flow.trivial = (
            flow.test is always
            and len(flow.actions) == 1
            and isinstance(flow.actions[0], Next)
            and flow.actions[0].target(self.pipeline, self.table)[1] == self.table + 1
        )
        return flow.test

    def _filled_in(self, flow: CompiledFlow) -> Test:
        """Return the test of a flow with template variables, which nodes fill in and ovn-trace does not."""
        filled: dict[int, CompiledFlow] = {}
        for node, variables in self.index.southbound.variables().items():
            texts = [_fill_in(text, variables) for text in (flow.match, flow.actions_text)]
            if "^" not in "".join(texts):
                made = msgspec.structs.replace(
                    flow,
                    match=texts[0],
                    actions_text=texts[1],
                    test=None,
                    written=f"{flow.match} {flow.actions_text}",
                )
                self.compile(made)
                filled[node] = made
        flow.filled = filled

        def matches(state: State) -> bool:
            own = filled.get(state["chassis"])
            return own is not None and own.matches(state)

        return matches


def _fill_in(text: str, variables: Mapping[str, str]) -> str:
    return _VARIABLE.sub(lambda name: variables.get(name[1], name[0]), text)


StageKey = tuple[str, int]
"""Pipeline and table."""
Homes = dict[str, dict[StageKey, list[str]]]
"""Datapath or datapath group -> the UUIDs of its flows, by place."""


StepsByTable = Mapping[StageKey, Sequence["Step"]]


def steps_by_table(runs: Iterable[Sequence[Step]]) -> StepsByTable:
    """Return the packets of some traces by each table that they came to.

    Tables with nothing to do are no steps: a packet passed them as it came to the next one.
    """
    passed: dict[StageKey, dict[tuple[object, ...], Step]] = {}
    for steps in runs:
        since: dict[tuple[str, str], int] = {}
        for step in steps:
            place = (step.datapath.uuid, step.pipeline)
            last = since.get(place, -1)
            since[place] = step.table
            for table in range((last if last < step.table else -1) + 1, step.table + 1):
                same = (step.datapath.uuid, *step.state.values())
                passed.setdefault((step.pipeline, table), {})[same] = step
    return {place: [*steps.values()] for place, steps in passed.items()}


class FlowIndex:
    """Where each logical flow belongs, and the stages that were looked at so far."""

    def __init__(self, southbound: Southbound, homes: Homes | None = None) -> None:
        self.southbound = southbound
        self.rows = southbound.database.table("Logical_Flow")
        self.mask = mask_for(len(self.rows))
        self._places: RowPlaces | None = None
        self._homes: Homes = {} if homes is None else homes
        self._groups: dict[str, list[str]] = {}  # datapath -> datapath groups
        self._stages: dict[tuple[str, str, int], FlowTable] = {}
        self._scopes: dict[str, Scope] = {}
        self._members: dict[str, dict[int, tuple[str, ...]]] = {}
        self._actions: dict[tuple[str, str, int], list[Action]] = {}
        self._texts: dict[str, str] = {}
        if homes is None:
            for uuid, head in self.rows.structs(_Head):
                for home, place in _homes_of(head):
                    self._homes.setdefault(home, {}).setdefault(place, []).append(uuid)
        for row in southbound.database.table("Logical_DP_Group").rows():
            for datapath in row["datapaths"]:
                self._groups.setdefault(datapath, []).append(row["_uuid"])

    def updated(self, southbound: Southbound, flows: Iterable[str]) -> FlowIndex:
        """Return the index of ``southbound``, which differs by these flows, and only by them if it is the same object.

        This one is not to be used any more. Stages that were looked at are brought up to date.
        """
        homes = dict(self._homes)
        mine = set[str]()
        rows = southbound.database.table("Logical_Flow")
        touched: dict[tuple[str, StageKey], set[str]] = {}
        for uuid in flows:
            before = self._home_set(self.rows, uuid)
            after = self._home_set(rows, uuid)
            for each in before | after:
                touched.setdefault(each, set()).add(uuid)
            for home, place in before ^ after:
                if home not in mine:
                    mine.add(home)
                    homes[home] = {where: [*uuids] for where, uuids in homes.get(home, {}).items()}
                if (home, place) in after:
                    homes[home].setdefault(place, []).append(uuid)
                else:
                    homes[home][place].remove(uuid)
        index = FlowIndex(southbound, homes)
        if southbound is self.southbound:
            index._scopes = self._scopes
            index._members = self._members
            index._actions = self._actions
            for (datapath, pipeline, table), stage in self._stages.items():
                stage.index = index
                place = (pipeline, table)
                index._stages[datapath, pipeline, table] = stage
                changed = set[str]()
                present = set[str]()
                for home in (datapath, *self._groups.get(datapath, ())):
                    if (home, place) in touched:
                        changed |= touched[home, place]
                        present.update(homes[home].get(place, ()))
                if changed:
                    stage.change(changed, sorted(changed & present))
        return index

    @staticmethod
    def _home_set(rows: Table, uuid: str) -> set[tuple[str, StageKey]]:
        return set(_homes_of(rows.struct(uuid, _head))) if uuid in rows else set()

    def stage(self, datapath: Datapath, pipeline: Pipeline, table: int) -> FlowTable:
        """Return a stage of a datapath, without flows when the datapath has none there."""
        key = (datapath.uuid, pipeline, table)
        stage = self._stages.get(key)
        if stage is None:
            stage = self._stages[key] = FlowTable(self, datapath, pipeline, table)
            homes = (
                self._homes.get(home, {}) for home in (datapath.uuid, *self._groups.get(datapath.uuid, ()))
            )
            stage.change((), [uuid for home in homes for uuid in home.get((pipeline, table), ())])
        return stage

    def may_hit(self, passed: StepsByTable, row: bytes) -> bool:
        """Return whether a packet may hit a new flow in the tables that it passed, by the bits that it requires."""
        head = _head.decode(row)
        steps = passed.get((head.pipeline, head.table_id), ())
        if not head.pipeline or not steps:
            return b'"logical_d' in row and not head.pipeline  # a known flow now belongs to other datapaths
        body = _body.decode(row)
        for step in steps:
            if step.flow and head.table_id == step.table and body.priority < step.flow.priority:
                continue
            bits = signature(body.match, self.scope(step.datapath))
            if bits is not None and all(
                not mask or step.state[key] & mask == value for (key, mask), value in zip(*bits, strict=True)
            ):
                return True
        return False

    def first(self, flows: Sequence[CompiledFlow]) -> CompiledFlow:
        """Return the one of several flows that ovn-trace tries first."""
        rank = min(flow.rank for flow in flows)
        equal = [flow for flow in flows if flow.rank == rank]
        if len(equal) == 1:
            return equal[0]
        self._places = self._places or RowPlaces(self.rows, len(self.rows))
        return chain([(self._places.of(flow.uuid), flow) for flow in equal], len(self.rows))[0]

    def scope(self, datapath: Datapath) -> Scope:
        """Return what names mean in matches of a datapath."""
        scope = self._scopes.get(datapath.uuid)
        if scope is None:
            sb = self.southbound
            scope = self._scopes[datapath.uuid] = Scope(
                sb.version,
                sb.address_sets.get,
                lambda group: sb.group_ports(datapath.tunnel_key, group),
                lambda port: sb.port_number(datapath, port),
                sb.resident,
                sb.chassis_of,
            )
        return scope

    def groups_of(self, datapath: Datapath) -> dict[int, tuple[str, ...]]:
        """Return the port groups of each port of a datapath, by port key."""
        groups = self._members.get(datapath.uuid)
        if groups is None:
            prefix = f"{datapath.tunnel_key}_"
            sb = self.southbound
            gathered = dict[int, list[str]]()
            for name, ports in sb.port_groups.items():
                if name.startswith(prefix):
                    for port in ports:
                        number = sb.port_number(datapath, port)
                        if number is not None:
                            gathered.setdefault(number, []).append(name[len(prefix) :])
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
            # A release between two known ones may know more than the older of them.
            parsed = parse_actions(text, version=version, pipeline=pipeline, table=table, strict=False)
            if any(isinstance(action, UnknownAction) for action in parsed):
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
