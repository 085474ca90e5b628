"""A southbound database for sets of packets. Ports are numbered across all datapaths, so a row is evaluated once."""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from itertools import groupby, takewhile
from re import Match

from msgspec.structs import replace

from ko_tui.ovn.language import match, symbols
from ko_tui.ovn.language.actions import Action, Assign, UnknownAction
from ko_tui.ovn.language.lexer import LanguageError
from ko_tui.ovn.language.match_parser import parse
from ko_tui.ovn.ovsdb.datapaths import datapath_groups
from ko_tui.ovn.sets.fields import Bits
from ko_tui.ovn.sets.flows import Flow, Level, Program, TableId, shape_of, without_clone
from ko_tui.ovn.sets.labels import Numbering
from ko_tui.ovn.sets.values import UnsupportedError
from ko_tui.ovn.simulate.flow_columns import BODY_DECODER, ORIGIN_DECODER
from ko_tui.ovn.simulate.flow_locations import locations_of_flow
from ko_tui.ovn.simulate.matching import Scope
from ko_tui.ovn.simulate.packet_state import locate_field
from ko_tui.ovn.simulate.prerequisites import prerequisites
from ko_tui.ovn.simulate.simulator import Simulator
from ko_tui.util.regex import regex

_SETS_ADDRESS = regex(r'(?:outport = "([^"\\]+)"|eth\.dst = ((?:[0-9a-f]{2}:){5}[0-9a-f]{2}))(; \w+;)')
_ICMP_KEYS = {"tp_src": "icmp.type", "tp_dst": "icmp.code"}


class Network:
    """The flows of one IP family. It shares the numbers of ports, and what is parsed, with an ``earlier`` state."""

    def __init__(self, simulator: Simulator, family: int, earlier: Network | None = None) -> None:
        self.family = family
        self.index = simulator.index
        self.southbound = southbound = simulator.southbound
        self.database = southbound.database
        self.symbols = symbols.table(southbound.version)
        if earlier and earlier.southbound.release != southbound.release:
            earlier = None
        self.names: Numbering[str] = earlier.names if earlier else Numbering("")
        self._shapes: dict[Hashable, Program] = earlier._shapes if earlier else {}
        self._programs: dict[str, Program] = earlier._programs if earlier else {}
        self._matches: dict[str, Sequence[match.Expression]] = earlier._matches if earlier else {}
        self.levels_by_table: dict[TableId, list[Level]] = {}
        self.ports = {self.port_number(name): port for name, port in southbound.ports.items()}
        self.datapaths = {datapath.tunnel_key: datapath for datapath in southbound.datapaths.values()}
        self.physical = {port.datapath.tunnel_key for port in self.ports.values() if port.type == "localnet"}
        owners = {**{uuid: [uuid] for uuid in southbound.datapaths}, **datapath_groups(self.database)}
        self.owners = {
            owner: [southbound.datapaths[uuid].tunnel_key for uuid in uuids if uuid in southbound.datapaths]
            for owner, uuids in owners.items()
        }
        self.port_groups = defaultdict[str, tuple[str, ...]](tuple)
        for name, ports in southbound.port_groups.items():
            self.port_groups[name.partition("_")[2]] += ports  # after the key of its datapath
        self.scope = Scope(
            southbound.version, southbound.address_sets.get, self.port_groups.get, self.port_number, bool
        )

    def port_number(self, name: str) -> int:
        """Return the number of a port or multicast group."""
        return 0 if name == "none" else self.names.number(name)

    def bits(self, field: match.FieldRef) -> Bits:
        """Return where a field is stored. Raises UnsupportedError for one that only ovn-controller has."""
        place = locate_field(self.southbound.version, field)
        if place is None:
            raise UnsupportedError(field.name)
        key = _ICMP_KEYS[place.key] if field.name.startswith("icmp") else place.key
        return Bits(key, place.shift, place.width)

    def levels(self, table: TableId) -> Sequence[Level]:
        """Return the flows of a table by falling priority. Of equal ones, that of ovn-trace comes first."""
        if table not in self.levels_by_table:
            flows = [flow for flow in self.flows(table) if flow.may_match(self.family)]
            flows.sort(key=lambda flow: self.index.rank(flow.uuid, flow.priority))
            by_priority = groupby(flows, lambda flow: flow.priority)
            self.levels_by_table[table] = [Level.of(equal) for _, equal in by_priority]
        return self.levels_by_table[table]

    def flows(self, table: TableId) -> Iterator[Flow]:
        """Yield all flows of a table."""
        key = table.pipeline, table.number
        for owner, tables in self.index.flows_by_owner.items():
            uuids = tables.get(key)
            if uuids and table.is_router in self._kinds(owner):
                stage = next(filter(None, map(self._stage, uuids)), "")
                yield from (self._flow(uuid, table, stage, owner) for uuid in uuids)

    def acls(self) -> Iterator[Flow]:
        """Yield the flows in the tables of ACLs."""
        keys = {key for tables in self.index.flows_by_owner.values() for key in tables}
        for pipeline, number in sorted(keys):
            yield from takewhile(
                lambda flow: flow.is_acl, self.flows(TableId(False, pipeline == "egress", number))
            )

    def flows_of_row(self, uuid: str) -> Iterator[Flow]:
        """Yield the flow with a UUID, if there is one."""
        for owner, (pipeline, number) in locations_of_flow(self.index.rows, uuid):
            for is_router in self._kinds(owner):
                yield self._flow(
                    uuid, TableId(is_router, pipeline == "egress", number), self._stage(uuid), owner
                )

    def _kinds(self, owner: str) -> set[bool]:
        return {self.datapaths[key].kind == "router" for key in self.owners.get(owner, ())[:1]}

    def _stage(self, uuid: str) -> str:
        ids = self.index.rows.struct(uuid, ORIGIN_DECODER).external_ids
        return dict(ids[1]).get("stage-name", "")

    def _flow(self, uuid: str, table: TableId, stage: str, owner: str) -> Flow:
        row = self.index.rows.struct(uuid, BODY_DECODER)
        return Flow(
            uuid,
            table,
            stage,
            owner,
            row.priority,
            row.match,
            row.actions,
            row.compares_connection,
            self.southbound.version,
        )

    def terms(self, text: str) -> Sequence[match.Expression]:
        """Return the terms of a match. OVN skips an invalid one; one with template variables may match any packet."""
        terms = self._matches.get(text)
        if terms is None:
            try:
                terms = match.terms(parse(text, version=self.southbound.version))
            except LanguageError:
                terms = (match.Boolean("^" in text),)
            self._matches[text] = terms
        return terms

    def program(self, flow: Flow) -> Program:
        """Return the actions of a flow; an UnknownAction if it cannot be read, or has template variables."""
        text = flow.match if "^" in flow.match else flow.actions
        program = self._programs.get(text)
        if program is None and (address := _SETS_ADDRESS.fullmatch(text)):
            program = self._programs[text] = self._with_address(flow, address)
        if program is None:
            actions = self._actions(text, flow.table)
            shape = tuple(map(shape_of, actions))
            if shape not in self._shapes:
                needed = prerequisites(actions, self.symbols, any_family=not self.southbound.before("25.03"))
                condition = " && ".join(f"({term})" for term in needed) or "1"
                self._shapes[shape] = Program(actions, len(self._shapes), condition)
            first = self._shapes[shape]
            program = self._programs[text] = Program(actions, first.shape, first.prerequisites)
        return program

    def _with_address(self, flow: Flow, parts: Match[str]) -> Program:
        """Return the actions of a flow for one port, without parsing them for each of thousands."""
        port, mac, rest = parts.groups()
        pattern = self.program(replace(flow, actions=f'outport = ""{rest}' if port else f"eth.dst = 0{rest}"))
        first, *others = pattern.actions
        if not isinstance(first, Assign):
            return pattern
        value = match.StringConstant(port) if port else match.Constant(int(mac.replace(":", ""), 16))
        return replace(pattern, actions=[Assign(first.field, value), *others])

    def _actions(self, text: str, table: TableId) -> Sequence[Action]:
        try:
            return without_clone(self.index.actions(text, table.pipeline, table.number))
        except LanguageError:
            return [UnknownAction(text)]
