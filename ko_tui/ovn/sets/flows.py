"""The logical flows of one table in all switches, or in all routers. They are parsed when packets reach them."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from itertools import chain
from typing import NamedTuple

from msgspec import Struct

from ko_tui.ovn.language import match
from ko_tui.ovn.language.actions import Action, ActionCall, Assign, Next, Pipeline, UnknownAction
from ko_tui.ovn.language.lexer import parse_number
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.simulate.flow_index import is_arp_or_nd
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

MIN_LOOKUP = 8  # flows
_ONE_ADDRESS = regex(
    r"((?:[^|()]* && )?)(eth\.dst|ip[46]\.(?:src|dst)|(?:xx)?reg\d) == ([0-9a-f.:]{7,})((?: && [^|()]*)?)"
)
_OTHER_FAMILY = {4: regex(r"(?:^|[ (])ip6\.(?:src|dst) "), 6: regex(r"(?:^|[ (])ip4\.(?:src|dst) ")}
_NAT_ACTIONS = ("ct_lb", "ct_dnat", "ct_snat")


class TableId(NamedTuple):
    """A table of all datapaths of one kind. They are ordered as a packet passes them."""

    is_router: bool
    is_egress: bool
    number: int

    @property
    def pipeline(self) -> Pipeline:
        return "egress" if self.is_egress else "ingress"


class Flow(Struct, frozen=True, cache_hash=True, gc=False):
    """A row of Logical_Flow. ``owner`` is the UUID of its datapath or datapath group."""

    uuid: str
    table: TableId
    stage: str
    owner: str
    priority: int
    match: str
    actions: str
    compares_connection: bool
    version: OvnVersion

    @property
    def is_acl(self) -> bool:
        return "_acl" in self.stage and not self.stage.endswith(("pre_acl", "_hint"))

    @property
    def is_rule(self) -> bool:
        """Whether it is in a table of ACLs, router policies or routes."""
        return self.is_acl or self.stage.startswith(("lr_in_policy", "lr_in_ip_routing"))

    @property
    def denies(self) -> bool:
        """Whether it is a rule that drops or rejects its packets."""
        text = self.actions
        passes = "reject {" not in text and any(word in text for word in ("next", "select(", "ct_commit_nat"))
        return self.is_rule and (not passes or bool(register_layout(self.version).sets_denial.search(text)))

    @property
    def next_hop(self) -> str:
        """The address to which a route or policy sends its packets; otherwise ""."""
        is_route = self.table.is_router and self.is_rule
        hop = is_route and register_layout(self.version).sets_next_hop.search(self.actions)
        return hop[1] if hop else ""

    def may_match(self, family: int) -> bool:
        """Return False if its text shows that it is not for connections of this IP family."""
        text = self.match
        has_alternatives = "||" in text or "!(" in text
        return not is_arp_or_nd(text) and (has_alternatives or not _OTHER_FAMILY[family].search(text))


class Lookup(NamedTuple):
    """Flows of one owner that differ only in the address of a ``field``: one for each pod or Service."""

    owner: str
    common_match: str
    field: str
    flows: dict[int, Flow]


class Level(NamedTuple):
    """The flows of one priority."""

    flows: list[Flow]
    lookups: list[Lookup]

    @classmethod
    def of(cls, flows: Iterable[Flow]) -> Level:
        """Return the level of flows that are in the order in which they are tried."""
        level = cls([], [])
        alike = defaultdict[tuple[str, str, str], dict[int, Flow]](dict)
        for flow in flows:
            parts = None if flow.is_rule else _ONE_ADDRESS.fullmatch(flow.match)
            address = parse_number(parts[3]) if parts and "^" not in flow.match else None
            if parts and address:
                members = alike[flow.owner, f"{parts[1]}1{parts[4]}", parts[2]]
                # A lookup would hide a tie.
                if members.setdefault(address.value, flow).actions != flow.actions:
                    level.flows.extend((members.pop(address.value), flow))
            else:
                level.flows.append(flow)
        for common, members in alike.items():
            if len(members) >= MIN_LOOKUP:
                level.lookups.append(Lookup(*common, members))
            else:
                level.flows.extend(members.values())
        return level

    def all_flows(self) -> Iterable[Flow]:
        return chain(self.flows, *(lookup.flows.values() for lookup in self.lookups))


class Program(Struct, frozen=True, gc=False):
    """The actions of a flow, and what they require of a packet. Those of one ``shape`` differ only in constants."""

    actions: Sequence[Action]
    shape: int
    prerequisites: str


def shape_of(action: Action) -> Hashable:
    """Return a value that is equal for actions that can run together, each with its own constants."""
    if isinstance(action, Assign) and not isinstance(action.value, match.FieldRef):
        return action.field, getattr(action.value, "mask", None)
    if isinstance(action, ActionCall) and action.name.startswith(_NAT_ACTIONS):
        return action.name, *action.arguments
    return action if isinstance(action, Next | UnknownAction) else str(action)


def without_clone(actions: Sequence[Action]) -> Sequence[Action]:
    """Return the actions with those of a final ``clone`` in its place, since the original packet ends there."""
    if actions and isinstance(last := actions[-1], ActionCall) and last.name == "clone":
        return [*actions[:-1], *last.actions]
    return actions
