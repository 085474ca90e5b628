"""Find the ACLs that can drop the traffic of a port, whoever is at the other end. No packet is traced.

Source: ovn-nb(5), table ACL. Lower tiers come first, then higher priorities. The ACLs of a port group apply to every
switch on which the group has a port; only their matches limit them to its members.
"""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from functools import cache, partial
from itertools import groupby, product
from operator import attrgetter
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.network.policies.acls import DIRECTIONS, DROPS, TrafficDirection, address_sets_in
from ko_tui.backend.network.policies.written_rows.acls import AclRule, is_by_hand
from ko_tui.ovn.addresses import ip_field, packed
from ko_tui.ovn.language.match import (
    AddressSet,
    Compare,
    Expression,
    FieldRef,
    PortGroup,
    field_name_of,
    terms,
)
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.simulate.flow_index import FlowIndex
from ko_tui.ovn.simulate.matching import Scope, Test, all_of, any_of, compile_match, never
from ko_tui.ovn.simulate.packet_state import EMPTY, Eth, State
from ko_tui.ovn.simulate.southbound import Datapath, Port, parse_mac
from ko_tui.util.regex import regex

_ETHERNET_TYPES = {"ip4": Eth.IP, "ip6": Eth.IPV6}
# OVN does not allow || next to && without parentheses, so this term applies to the whole match (ovn-sb(5)).
_AT_GROUP = regex(r"(inport|outport) == @([\w.]+)(?: &&|$)")
_FOR_SOME_PORTS = regex(r" && (?:tcp|udp|sctp)\.dst == \d+$")
_PROTOCOL = regex(r"\b(?:tcp|udp|sctp|icmp)")


class AttachedAcl(Struct, frozen=True, eq=False):
    """An ACL of the port ``group``, or of a switch if that is ""."""

    uuid: str
    rule: AclRule
    group: str
    is_by_hand: bool

    @property
    def stage(self) -> tuple[str, bool]:
        return self.rule.direction, self.rule.after_lb

    @property
    def rank(self) -> tuple[int, int]:
        return self.rule.tier, -self.rule.priority


class _Rule(NamedTuple):
    """An ACL with tests for whether it matches all of a port's packets, and whether it drops some."""

    acl: AttachedAcl
    matches_all: Test
    drops_some: Test


class PortAcls:
    """The ACLs of a northbound database, with the ports and sets of the southbound one. Each is read when needed."""

    def __init__(self, northbound: Database, flows: FlowIndex) -> None:
        self._flows = flows
        self._rows = northbound.table("ACL")
        self._of_groups = _acls_by_name(northbound, "Port_Group")
        self._of_switches = _acls_by_name(northbound, "Logical_Switch")
        rows = self._rows.rows(("action", "external_ids"))
        self._manual_drops = frozenset(
            row["_uuid"] for row in rows if row["action"] in DROPS and is_by_hand(row)
        )
        self._attached = cache(self._read)
        self._on_switch = cache(self._acls_on)
        self._filters = cache(self._new_filters)

    def groups(self, nic: Endpoint) -> Sequence[str]:
        """Return the names of the port groups that have a NIC."""
        port = self._flows.southbound.ports.get(nic.lsp)
        return self._flows.groups_of(port.datapath).get(port.tunnel_key, ()) if port else ()

    def drops(self, nic: Endpoint) -> Iterator[tuple[TrafficDirection, AttachedAcl]]:
        """Yield each ACL that can drop IP packets to or from a NIC, unless an earlier one matches all of them."""
        port = self._flows.southbound.ports.get(nic.lsp)
        if port is None:
            return
        groups = self.groups(nic)
        for port_filter in self._filters(port.datapath):
            yield from ((port_filter.direction, acl) for acl in port_filter.drops(nic, port, groups))

    def _read(self, uuid: str, group: str) -> AttachedAcl | None:
        row = self._rows.get(uuid)
        return AttachedAcl(uuid, AclRule.of_row(row), group, is_by_hand(row)) if row else None

    def _new_filters(self, switch: Datapath) -> list[_Filter]:
        """Return the filters of a switch, and those of the hand-made drops on other switches of its routers."""
        scope = self._flows.scope(switch)
        own = self._acls_on(switch, self._rows)
        others = _routed_switches(switch) if self._manual_drops else ()
        distant = [acl for other in others for acl in self._on_switch(other, self._manual_drops)]
        uplinks = [f'"{port.name}"' for port in switch.ports.values() if port.type]
        filters = []
        for direction in DIRECTIONS:
            filters.append(
                _Filter(direction, scope, (acl for acl in own if _concerns(acl, direction, uplinks)))
            )
            if by_address := [acl for acl in distant if _tests_address(acl, direction)]:
                filters.append(_Filter(direction, scope, by_address))
        return filters

    def _acls_on(self, switch: Datapath, uuids: Container[str]) -> list[AttachedAcl]:
        groups = {group for groups in self._flows.groups_of(switch).values() for group in groups}
        attached = [(uuid, "") for uuid in self._of_switches.get(switch.name, ())]
        attached += ((uuid, group) for group in sorted(groups) for uuid in self._of_groups.get(group, ()))
        return [acl for uuid, group in attached if uuid in uuids and (acl := self._attached(uuid, group))]


class _Filter:
    """The ACLs of one switch for the packets to its ports, or for those from them."""

    def __init__(self, direction: TrafficDirection, scope: Scope, acls: Iterable[AttachedAcl]) -> None:
        self.direction = direction
        fields = {layer: f"{layer}.{direction.local}" for layer in ("eth", *_ETHERNET_TYPES)}
        self._keys = {layer: scope.symbols[name].key or name for layer, name in fields.items()}
        known = dict.fromkeys((direction.port_field, "eth.type", *self._keys.values()), -1)
        self._must, may = scope.partial(known)
        self._rule_of = cache(partial(_compiled, self._must, may))
        self._exemption = cache(self._new_exemption)
        self._by_group: dict[str, list[AttachedAcl]] = defaultdict(list)  # "" has those for any port
        for acl in acls:
            term = _AT_GROUP.match(acl.rule.match)
            self._by_group[term[2] if term and term[1] == direction.port_field else ""].append(acl)
        self._dropping = {name for name, own in self._by_group.items() if any(acl.rule.drops for acl in own)}
        self._stages = cache(self._new_stages)

    def drops(self, nic: Endpoint, port: Port, groups: Iterable[str]) -> Iterator[AttachedAcl]:
        own = ("", *filter(self._by_group.__contains__, groups))
        for stage, address in product(self._stages(own), nic.ips):
            packet = self._packet(nic, port, address)
            yield from (acl for acl in _reached_drops(stage, packet) if not self._exemption(acl, own)(packet))

    def _new_exemption(self, drop: AttachedAcl, groups: tuple[str, ...]) -> Test:
        """Return a test for whether an earlier ACL allows the protocol or port that a drop is limited to."""
        tree = parse_or_none(drop.rule.match, self._must.version)
        if tree is None or not _PROTOCOL.search(drop.rule.match):
            return never
        given = {*terms(tree), *(FieldRef(field_name_of(term).partition(".")[0]) for term in terms(tree))}
        acls = (
            acl for group in groups for acl in self._by_group[group] if acl.rule.action.startswith("allow")
        )
        earlier = (acl.rule.match for acl in acls if acl.stage == drop.stage and acl.rank < drop.rank)
        return any_of(_test(match, self._must, given) for match in earlier if _PROTOCOL.search(match))

    def _new_stages(self, groups: tuple[str, ...]) -> list[list[_Rule]]:
        """Return the rules for the members of some groups, in their order within each stage of the pipeline."""
        if self._dropping.isdisjoint(groups):
            return []
        rules = (self._rule_of(acl) for group in groups for acl in self._by_group[group])
        ordered = sorted(
            filter(None, rules), key=attrgetter("acl.stage", "acl.rank", "acl.group", "acl.uuid")
        )
        return [list(stage) for _, stage in groupby(ordered, attrgetter("acl.stage"))]

    def _packet(self, nic: Endpoint, port: Port, address: str) -> State:
        family = ip_field(address)
        return {
            **EMPTY,
            self.direction.port_field: port.tunnel_key,
            "eth.type": _ETHERNET_TYPES[family],
            self._keys["eth"]: parse_mac(nic.mac) or 0,
            self._keys[family]: int.from_bytes(packed(address)),
        }


def _acls_by_name(northbound: Database, table: str) -> dict[str, Sequence[str]]:
    return {row["name"]: many(row["acls"]) for row in northbound.table(table).rows(("name", "acls"))}


def _routed_switches(switch: Datapath) -> set[Datapath]:
    routers = {port.peer.datapath for port in switch.ports.values() if port.peer}
    return {port.peer.datapath for router in routers for port in router.ports.values() if port.peer} - {
        switch
    }


def _concerns(acl: AttachedAcl, direction: TrafficDirection, uplinks: Iterable[str]) -> bool:
    """Return whether an ACL applies at a port, or singles out its packets where they enter or leave the switch."""
    if acl.rule.direction == direction.acl_direction:
        return True
    if acl.group and not acl.is_by_hand:  # a policy is named for the pods that it selects
        return False
    return _tests_address(acl, direction) or any(port in acl.rule.match for port in uplinks)


def _tests_address(acl: AttachedAcl, direction: TrafficDirection) -> bool:
    return any(f"{layer}.{direction.local}" in acl.rule.match for layer in ("eth", *_ETHERNET_TYPES))


def _compiled(must: Scope, may: Scope, acl: AttachedAcl) -> _Rule | None:
    """Return the rule of an ACL; None if it decides about no port as a whole and drops nothing."""
    rule = acl.rule
    if not rule.drops and _FOR_SOME_PORTS.search(rule.match):  # as most are; parsing takes much longer
        return None
    matches_all = _test(rule.match, must)
    drops_some = _test(rule.match, may) if rule.drops else never
    if matches_all is never and drops_some is never:
        return None
    return _Rule(acl, matches_all, drops_some)


def _test(match: str, scope: Scope, given: Container[Expression] = ()) -> Test:
    """Compile a match, without the ``given`` terms. OVN ignores one that is invalid, or names a missing address set."""
    tree = parse_or_none(match, scope.version)
    if tree is None or None in map(scope.address_set, address_sets_in(match)):
        return never
    tests = []
    for term in sorted((term for term in terms(tree) if term not in given), key=_has_set):
        tests.append(compile_match(term, scope))
        if tests[-1] is never:  # so large sets are rarely parsed
            break
    return all_of(tests)


def _has_set(term: Expression) -> bool:
    return isinstance(term, Compare) and isinstance(term.value, AddressSet | PortGroup)


def _reached_drops(rules: Sequence[_Rule], packet: State) -> Iterator[AttachedAcl]:
    """Yield the drops of one stage that some packets reach. Among equal priorities, any ACL may decide."""
    last: _Rule | None = None
    for rule in rules:
        if last and rule.acl.rank != last.acl.rank:
            if last.acl.rule.action != "pass":
                return
            if rule.acl.rule.tier == last.acl.rule.tier:
                continue
        if rule.drops_some(packet):
            yield rule.acl
        if rule.matches_all(packet):
            last = rule
