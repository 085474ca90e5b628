"""The groups of the Pods screen: their members, their texts, and which of their rows are listed."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from ko_tui.backend.commands.pod_states.cell_titles import CELL_TITLES
from ko_tui.render.endpoint import state_piece, state_rank
from ko_tui.render.lines import Piece
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.kinds.subnets import Subnet
lazy from ko_tui.backend.commands.pod_states.cells import Cell, PodCells
lazy from ko_tui.backend.commands.pods.groups import count_pods, group_key
lazy from ko_tui.render.pod_cells import sum_piece

GroupKey = tuple[str, ...]
MAX_PEEKED = 5  # rows with a problem that are listed below a group without room
_DETAILS = regex("(: |\uff1a).*")  # after a colon
_KINDS = {"node": "Node", "namespace": "Namespace", "subnet": "Subnet"}
_COMMON = {
    "node": N_("{count:,} problems, all on node {name}"),
    "subnet": N_("{count:,} problems, all in subnet {name}"),
    "namespace": N_("{count:,} problems, all in namespace {name}"),
    "workload": N_("{count:,} problems, all in workload {name}"),
}
_UNNAMED = {"node": N_("no node"), "subnet": N_("no subnet")}


@dataclass(eq=False)
class PodGroup:
    """The ``members`` of a node, namespace, workload, subnet or VPC. Only a VPC has ``children``."""

    by: str
    key: GroupKey
    members: "list[Endpoint]"
    states: "Mapping[str, PodCells]"
    subnet: "Subnet | None" = None
    children: list[PodGroup] = field(default_factory=list)
    is_open: bool = False

    @property
    def kind(self) -> str:
        """The kind of its object; "" if it has none."""
        if not self.key[-1]:
            return ""
        return "Vpc" if self.children else _KINDS.get(self.by, "")

    @property
    def title(self) -> str:
        if not self.key[-1]:
            return tr(_UNNAMED.get(self.by, N_("no namespace")))
        if self.children:
            return f"VPC {self.key[0]}"
        return self.key[-1] if self.by == "subnet" else "/".join(self.key)

    @cached_property
    def broken(self) -> list[Endpoint]:
        if self.children:
            return [end for child in self.children for end in child.broken]
        return [end for end in self.members if (row := self.states.get(end.key)) and row.has_problem]

    @cached_property
    def cells(self) -> dict[str, list[Cell]]:
        """The cells of its members in each column."""
        rows = [row.cells for end in self.members if (row := self.states.get(end.key)) and row.cells]
        return {name: [row[name] for row in rows] for name in CELL_TITLES}

    @cached_property
    def sums(self) -> dict[str, Piece]:
        return {name: sum_piece(cells) for name, cells in self.cells.items()}

    @cached_property
    def cause(self) -> Piece:
        """The problem that most of its broken members share, or else their number."""
        states = sorted((self.states[end.key].state for end in self.broken), key=state_rank)
        if not states:
            return "", ""
        pieces = [state_piece(state) for state in states]
        without_details = [(_DETAILS.sub("", text), tone) for text, tone in pieces]
        for candidates in (pieces, without_details):
            (text, tone), count = Counter(candidates).most_common(1)[0]
            others = len(states) - count
            if count > max(1, others):
                return tr("{text} (+{count:,} other)", text=text, count=others) if others else text, tone
        text, tone = state_piece(states[0])
        return f"{text[0]} {plural(len(states), '{count} problem', '{count} problems')}", tone

    @cached_property
    def size(self) -> str:
        if not self.key[-1]:
            return plural(len(self.members), "{count} item", "{count:,} items")
        return plural(count_pods(self.members), "{count:,} pod", "{count:,} pods")

    def facts(self, *, brief: bool) -> list[Piece]:
        """Return its size and addresses, the most important first. ``brief`` omits the second IP family."""
        if self.subnet is None:
            return [(self.size, "dim")]
        cidr = self.subnet.spec.cidr_block
        gateway = self.subnet.spec.gateway
        if brief:
            gateway = gateway.partition(",")[0]
            cidr = cidr.partition(",")[0]
        facts: list[Piece] = [(tr("gw {address}", address=gateway), "dim")] if gateway else []
        if (free := self.subnet.free_ips) is not None:
            facts.append((tr("{count:,} free", count=free), "dim" if free else "bad"))
        return [*facts, (cidr, "dim"), (self.size, "dim")]


def make_groups(
    by: str,
    rows: Iterable[Endpoint],
    states: Mapping[str, PodCells],
    subnets: Mapping[str, Subnet],
    *,
    with_empty: bool,
) -> list[PodGroup]:
    """Return the groups of some rows, those with a problem first. ``with_empty`` adds the subnets without any."""
    members: dict[GroupKey, list[Endpoint]] = {}
    for row in rows:
        members.setdefault(group_key(row, by), []).append(row)
    if by != "subnet":
        return _sorted(PodGroup(by, key, own, states) for key, own in members.items())
    if with_empty:
        members |= {("", name): [] for name in subnets.keys() - {key[-1] for key in members}}
    return _in_vpcs(members, states, subnets)


def _in_vpcs(
    members: Mapping[GroupKey, list[Endpoint]],
    states: Mapping[str, PodCells],
    subnets: Mapping[str, Subnet],
) -> list[PodGroup]:
    groups: dict[GroupKey, PodGroup] = {}
    for (vpc, name), own in members.items():
        key = (
            subnets[name].vpc if name in subnets else vpc,
            name,
        )  # a pod may lack the annotation of its VPC
        groups.setdefault(key, PodGroup("subnet", key, [], states, subnets.get(name))).members += own
    vpcs: dict[str, PodGroup] = {}
    for group in _sorted(groups.values()):
        parent = vpcs.setdefault(group.key[0], PodGroup("subnet", group.key[:1], [], states))
        parent.children.append(group)
        parent.members += group.members
    without_vpc = vpcs.pop("").children if "" in vpcs else []
    return _sorted([*vpcs.values(), *without_vpc])


def _sorted(groups: Iterable[PodGroup]) -> list[PodGroup]:
    return sorted(groups, key=lambda group: (not group.broken, not group.key[-1], group.key))


class Outline:
    """Lists groups in ``height`` lines. ``choices`` has whether the user has unfolded a group.

    The others are unfolded while there is room. Without room, they list their first problems and the ``selected`` row.
    """

    def __init__(self, choices: Mapping[GroupKey, bool], height: int, selected: Endpoint | None) -> None:
        self._choices = choices
        self._room = height
        self._selected = selected

    def entries(self, groups: Sequence[PodGroup]) -> list[PodGroup | Endpoint]:
        """Return what each line shows, and set ``is_open`` of the groups."""
        leaves = [leaf for group in groups for leaf in group.children or [group]]
        self._room -= len({*groups, *leaves}) + sum(len(leaf.broken[:MAX_PEEKED]) for leaf in leaves)
        if len(leaves) == 1:
            self._room = len(leaves[0].members)
        return [entry for group in groups for entry in self._entries(group)]

    def _entries(self, group: PodGroup) -> Iterator[PodGroup | Endpoint]:
        peeked = group.broken[:MAX_PEEKED]
        needed = 0 if group.children else len(group.members) - len(peeked)
        fits = needed <= max(0, self._room)
        self._room -= needed * fits
        group.is_open = self._choices.get(group.key, fits)
        yield group
        if group.is_open and group.children:
            yield from (entry for child in group.children for entry in self._entries(child))
        elif group.is_open:
            broken = set(map(id, group.broken))
            yield from sorted(group.members, key=lambda end: id(end) not in broken)
        elif group.key not in self._choices:
            yield from peeked
            yield from (end for end in group.members if end is self._selected and end not in peeked)


def problem_count(count: int, common: tuple[str, str] | None) -> str:
    """Return a number of problems with the group that has them all, if there is one."""
    if common:
        return tr(_COMMON[common[0]], count=count, name=common[1])
    return plural(count, "{count} problem", "{count} problems")
