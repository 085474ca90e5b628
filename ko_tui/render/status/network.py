"""The network as a tree of VPCs and subnets, with the use of their addresses."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from rich.cells import cell_len

from ko_tui.backend.access.kinds.base import DEFAULT_VPC
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, cut, padded, plain
from ko_tui.render.status.cluster_rows import TITLE_CELLS
from ko_tui.render.status.items import Block, StatusItem, heading_line
from ko_tui.render.status.signs import RANKS, is_problem, sign
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.status.subnets import NetworkUse, SubnetUse
lazy from ko_tui.backend.model.finding import Finding

BAR_CELLS = 8
MIN_NAME = 12  # cells
MAX_TOTAL = 100_000_000  # addresses; the size of a larger subnet is of no interest
_BRANCH_CELLS = 5  # with the sign of a problem
_UNDERLAY = ("underlay", N_("Underlay"))
_IPAM_ONLY = ("ipam", N_("Addresses for other CNIs"))

type _Branch = tuple[str, str]  # a kind, and a name


class NetworkTree:
    """The rows of a ``network``. A subnet or VPC has the sign of its worst finding.

    ``subnet_of_pod`` has the subnets of the pods that the ``findings`` are about, by ``namespace/name``.
    """

    def __init__(
        self, network: NetworkUse, findings: Iterable[Finding], subnet_of_pod: Mapping[str, str]
    ) -> None:
        self.network = network
        self._worst: dict[_Branch, Finding] = {}
        for finding in sorted(findings, key=lambda each: RANKS.get(each.severity, len(RANKS))):
            if (cause := finding.cause) and is_problem(finding.severity):
                subnet = subnet_of_pod.get(cause.path) if cause.kind == "Pod" else None
                self._worst.setdefault(("Subnet", subnet) if subnet else (cause.kind, cause.name), finding)

    def counts(self) -> str:
        """Return the number of VPCs and of subnets."""
        vpcs = plural(len(self.network.vpcs), "1 VPC", "{count:,} VPCs")
        return join(", ", (vpcs, plural(len(self.network.subnets), "1 subnet", "{count:,} subnets")))

    def fullest(self) -> str:
        """Return the subnet that uses the largest part of its addresses, if that is at least half."""
        subnet = max(self.network.subnets, key=lambda each: each.share, default=None)
        if subnet is None or subnet.share < 0.5:
            return ""
        return tr(
            "{name} is {percent} full", name=one_line(subnet.name), percent=f"{int(subnet.share * 100)}%"
        )

    def section(self, width: int, height: int) -> list[Block]:
        """Return a heading and the tree, in ``height`` lines. Subnets with a problem are kept, and then the fullest."""
        subnets = self.network.subnets
        whole = StatusItem("network", opens_network=True), [heading_line(tr("Network"), self.counts(), width)]
        if len(self._branches(subnets, self.network.vpcs)) + len(subnets) < height:
            return [whole, *self.blocks(width)]
        kept: list[SubnetUse] = []
        branches: set[_Branch] = set()
        for subnet in sorted(subnets, key=self._rank):
            branches.add(_branch_of(subnet))
            if len(branches) + len(kept) + 3 > height:
                break
            kept.append(subnet)
        count = len(subnets) - len(kept)
        text = (
            plural(count, "1 more subnet", "{count:,} more subnets") if count else tr("VPCs without subnets")
        )
        more: Line = [(f"{glyphs().closed} ", "accent"), (text, "dim")]
        last = StatusItem("network", "more", opens_network=True), [more]
        return [whole, *self._blocks(sorted(kept, key=lambda each: each.name), (), width), last]

    def blocks(self, width: int) -> list[Block]:
        """Return all VPCs and subnets."""
        return list(self._blocks(self.network.subnets, self.network.vpcs, width))

    def _rank(self, subnet: SubnetUse) -> tuple[int, float]:
        finding = self._worst.get(("Subnet", subnet.name)) or self._worst.get(_branch_of(subnet))
        return RANKS[finding.severity] if finding else len(RANKS), -subnet.share

    def _branches(self, subnets: Sequence[SubnetUse], vpcs: Iterable[str]) -> dict[_Branch, list[SubnetUse]]:
        """Return the subnets by their branch: the default VPC, the other VPCs, and then those outside of any."""
        branches: dict[_Branch, list[SubnetUse]] = {("Vpc", vpc): [] for vpc in vpcs}
        for subnet in subnets:
            branches.setdefault(_branch_of(subnet), []).append(subnet)
        order = sorted(
            branches, key=lambda key: (key != ("Vpc", DEFAULT_VPC), key[0] != "Vpc", key == _IPAM_ONLY, key)
        )
        return {key: branches[key] for key in order}

    def _blocks(self, subnets: Sequence[SubnetUse], vpcs: Iterable[str], width: int) -> Iterator[Block]:
        columns = _Columns(subnets, width)
        for (kind, name), members in self._branches(subnets, vpcs).items():
            if kind == "Vpc":
                title = cut(one_line(name), width - _BRANCH_CELLS - 2, middle=True)
                line: Line = [("Vpc ", "dim"), (f"{title} ", "strong"), self._sign(kind, name)]
                yield self._item(kind, name), [line]
            else:
                yield StatusItem("network", kind), [[(tr(name), "strong")]]
            for subnet in members:
                fork = glyphs().corner if subnet is members[-1] else glyphs().tee
                start: Line = [(f"{fork}{glyphs().line} ", "dim"), self._sign("Subnet", subnet.name)]
                yield self._item("Subnet", subnet.name), [columns.row(start, subnet)]

    def _item(self, kind: str, name: str) -> StatusItem:
        finding = self._worst.get((kind, name))
        note = f"{sign(finding.severity)[0]} {one_line(finding.title)}" if finding else ""
        return StatusItem("network", (kind, name), object=ObjectRef(kind, name), note=note)

    def _sign(self, kind: str, name: str) -> Piece:
        finding = self._worst.get((kind, name))
        glyph, tone = sign(finding.severity) if finding else (" ", "")
        return f"{glyph} ", tone


def network_row(tree: NetworkTree | None) -> Line:
    """Return the row that leads to the tree of VPCs and subnets."""
    return [
        (f"{glyphs().closed} ", "accent"),
        (padded(tr("Network"), TITLE_CELLS), ""),
        (tree.counts() if tree else tr("not checked"), ""),
        (f"  {tree.fullest()}" if tree else "", "dim"),
    ]


def _branch_of(subnet: SubnetUse) -> _Branch:
    if subnet.vpc:
        return "Vpc", subnet.vpc
    return _UNDERLAY if subnet.is_in_ovn else _IPAM_ONLY


class _Columns:
    """The name, network, bar and counts of some subnets in ``width`` cells. Notes follow where they have room."""

    def __init__(self, subnets: Sequence[SubnetUse], width: int) -> None:
        self._width = width
        self._use = max((cell_len(_use_text(subnet)) for subnet in subnets), default=0)
        self._cidr = max((cell_len(one_line(subnet.cidr)) for subnet in subnets), default=0) + 2
        longest = max((cell_len(one_line(subnet.name)) for subnet in subnets), default=0)
        room = width - _BRANCH_CELLS - BAR_CELLS - self._use - 3
        if room - self._cidr < min(longest, 2 * MIN_NAME):
            self._cidr = 0
        self._name = max(MIN_NAME, min(longest, room - self._cidr))

    def row(self, start: Line, subnet: SubnetUse) -> Line:
        name = padded(cut(one_line(subnet.name), self._name, middle=True), self._name + 2)
        line: list[Piece] = [
            *start,
            (name, "name"),
            (padded(one_line(subnet.cidr), self._cidr) if self._cidr else "", ""),
            *_bar(subnet),
            (padded(_use_text(subnet), self._use), "dim" if subnet.used is None else ""),
        ]
        room = self._width - cell_len(plain(line))
        for index, note in enumerate(_notes(subnet)):
            text = f"{',' if index else ' '} {note}"
            room -= cell_len(text)
            if room >= 0:
                line.append((text, "dim"))
        return line


def _bar(subnet: SubnetUse) -> Line:
    """Return the used part of a subnet. The bar is full only if no address is free, and absent without counts."""
    if subnet.used is None or subnet.free is None:
        return [(" " * (BAR_CELLS + 1), "")]
    filled = min(round(subnet.share * BAR_CELLS), BAR_CELLS - bool(subnet.free))
    return [(glyphs().bar * filled, ""), (glyphs().dot * (BAR_CELLS - filled) + " ", "dim")]


def _use_text(subnet: SubnetUse) -> str:
    if subnet.used is None:
        return tr("not counted")
    if subnet.free is None or subnet.free > MAX_TOTAL:
        return tr("{count:,} used", count=subnet.used)
    return tr("{count:,} of {total:,}", count=subnet.used, total=subnet.used + subnet.free)


def _notes(subnet: SubnetUse) -> Iterator[str]:
    if subnet.is_join:
        yield tr("nodes")
    if subnet.vlan_id is not None:
        yield f"VLAN {subnet.vlan_id}" if subnet.vlan_id else tr("untagged")
    elif subnet.vlan:
        yield f"Vlan {one_line(subnet.vlan)}"
    if subnet.has_snat:
        yield "SNAT"
    if subnet.is_dual_stack:
        yield tr("dual-stack")
