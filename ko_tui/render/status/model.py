"""What the Status screen shows: a headline, and one list of problems, parts of the cluster, drops and changes."""

from collections.abc import Collection, Hashable, Iterator, Sequence

from ko_tui.render.changes import change_rows
from ko_tui.render.folding import fold, folded, with_ellipsis
from ko_tui.render.lines import Line
from ko_tui.render.status import problems
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.cluster_rows import PART_TITLES, part_row, pod_figure
from ko_tui.render.status.drops import drop_rows, drops_note, no_drops_text
from ko_tui.render.status.inventory import component_section, member_section, node_section
from ko_tui.render.status.items import Block, StatusItem, heading_line, line_count, with_gaps
from ko_tui.render.status.network import NetworkTree, network_row
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.problem_list import problem_rows
from ko_tui.render.status.signs import is_problem, sign, signed
from ko_tui.render.status.summary import Figure, age_lines, figures
from ko_tui.texts.i18n import join, plural, tr
lazy from ko_tui.backend.access.cluster.responsiveness import Daemon
lazy from ko_tui.backend.commands.status.overview import Overview, RecentChanges
lazy from ko_tui.ovn.explain.changes.northbound import ObjectChange

CARD_LINES = 14
MIN_SECTION = 4  # lines, with its heading


class StatusModel:
    """The last overview with its problems, and what was observed before it."""

    def __init__(self, overview: Overview) -> None:
        self.observations = StatusObservations()
        self.assessment = problems.Assessment(overview, ())
        self.changes: RecentChanges | None = None  # None if the log was not read
        self.is_old = False  # the overview may no longer be true
        self.unresponsive: Collection[Daemon] = frozenset()  # in reads since the overview began

    def add(self, overview: Overview, dns_age: str = "") -> None:
        """Add the result of a query. ``dns_age`` is "" unless its trace to DNS is old."""
        self.assessment = problems.assess(overview, self.observations, dns_age)

    @property
    def entries(self) -> Sequence[problems.ListedProblem]:
        """The problems, the worst first, and then the notes."""
        return sorted(self.assessment.entries, key=lambda entry: not is_problem(entry.check.severity))

    def headline(self) -> Headline:
        """Return the state and its reason."""
        headline = problems.headline_of(self.assessment, old=self.is_old)
        labels = [label for daemon, label in _labels().items() if daemon in self.unresponsive]
        if headline.state in ("ok", "checking") and labels:
            return Headline("unknown", tr("The last read has failed: {parts}", parts=join(", ", labels)))
        return headline

    def tab_mark(self) -> str:
        """Return the sign of the state and the number of problems, for the tab; "" if it is healthy."""
        state = self.headline().state
        count = "" if self.is_old else self.assessment.problems or ""
        return f"{sign(state)[0]}{count}" if is_problem(state) or state == "checking" else ""

    def figures(self) -> list[Figure]:
        """Return the figures of the control plane and the nodes. One is unknown if its last read has failed."""
        read = {figure.label: figure for figure in figures(self.assessment.overview.health)}
        for daemon, label in _labels().items():
            if daemon in self.unresponsive and label in read and read[label].state in ("ok", "info"):
                del read[label]
        labels = ("NB", "SB", "northd", tr("components"), tr("nodes"))
        return [read.get(label, Figure(label, "", "unknown")) for label in labels]

    def has_ticks(self) -> bool:
        """Return whether the result is complete and current."""
        return not self.is_old

    def summary(self, width: int, *, has_banner: bool = False) -> list[Line]:
        """Return the headline, unless a banner shows it, and why results may not be current."""
        headline = [] if has_banner else [signed(*self.headline())]
        return folded([*headline, *age_lines(self.assessment.overview.health)], width)

    def blocks(self, width: int, height: int) -> list[Block]:
        """Return each item of the list with its lines. Causes wrap if there is room, and changes get what is left."""
        others = [*self._cluster_blocks(width), *self.drop_blocks(width, max(2, height // 5))]
        for wraps in (True, False):
            blocks: list[Block] = [
                (StatusItem("problems", entry.subject, entry), problem_rows(entry, width, wraps_cause=wraps))
                for entry in self.entries
            ]
            room = height - line_count([*blocks, *others])
            if room > 1:
                break
        return [*blocks, *others, *self.change_blocks(width, room - 1)]

    def network(self) -> NetworkTree | None:
        """Return the VPCs and subnets; None if they were not read."""
        overview = self.assessment.overview
        if overview.health.network is None:
            return None
        findings = (entry.check for entry in self.assessment.entries)
        return NetworkTree(overview.health.network, findings, overview.subnet_of_pod)

    def network_facts(self, width: int) -> list[Line]:
        """Return as much of the tree as a card has room for."""
        tree = self.network()
        blocks = tree.section(width, CARD_LINES)[1:] if tree else []
        return [line for _, lines in blocks for line in lines]

    def inventory_blocks(self, width: int, height: int) -> list[Block]:
        """Return the Raft members, nodes, subnets and components, as far as they fit in ``height`` lines."""
        if height < MIN_SECTION:
            return []
        health = self.assessment.overview.health
        has_ticks = self.has_ticks() and not self.unresponsive
        tree = self.network()
        members = member_section(health, width)
        if line_count(members) + 2 * MIN_SECTION > height:
            members = []
        room = height - line_count(members)
        for_nodes = min(len(health.chassis) + 1, room // 3 if tree else room)
        for_nodes = max(for_nodes, MIN_SECTION) if health.chassis and room >= 2 * MIN_SECTION else 0
        network = tree.section(width, room - for_nodes) if tree else []
        room -= line_count(network)
        nodes = node_section(health, width, room, has_ticks=has_ticks) if room >= MIN_SECTION else []
        components = component_section(health, width, has_ticks=has_ticks)
        if line_count([*nodes, *components]) > room:
            components = []
        return with_gaps((members, nodes, network, components), height)

    def _cluster_blocks(self, width: int) -> Iterator[Block]:
        overview = self.assessment.overview
        yield StatusItem("cluster"), [heading_line(tr("Cluster"), "", width)]
        pods = pod_figure(overview.health, overview.waiting_pods, is_checking=overview.is_checking)
        for part, figure in zip(PART_TITLES, [*self.figures(), pods], strict=True):
            has_ticks = self.has_ticks() and not (part == "pods" and self.assessment.dns_age)
            row = part_row(part, figure, overview.health, has_ticks=has_ticks)
            yield StatusItem("cluster", part, part=part), fold(row, width)
        yield StatusItem("cluster", "network", opens_network=True), fold(network_row(self.network()), width)

    def drop_blocks(self, width: int, most: int) -> Iterator[Block]:
        """Yield the rules that drop packets now, below their heading."""
        drops = self.assessment.overview.drops
        title = tr("Dropping at the last result") if self.is_old else tr("Dropping now")
        notes = ("" if drops.listed else no_drops_text(drops), drops_note(drops, most))
        yield StatusItem("drops"), [heading_line(title, join(", ", filter(None, notes)), width)]
        for (trend, _), row in zip(drops.listed[:most], drop_rows(drops, width), strict=False):
            yield StatusItem("drops", trend.drops.key, drops=trend.drops), fold(row, width)

    def change_blocks(self, width: int, height: int) -> Iterator[Block]:
        """Yield a heading, and the last change of as many objects as fit in ``height`` lines."""
        by_object: dict[Hashable, list[ObjectChange]] = {}
        if self.changes:
            for change in self.changes.listed:
                by_object.setdefault(change.object.key, []).append(change)
        groups = list(by_object.values())[: max(0, height)]
        rows = change_rows([changes[0] for changes in groups], self.assessment.overview.time)
        blocks: list[Block] = []
        for changes, row in zip(groups, rows, strict=True):
            earlier = tr("(+{count:,} earlier)", count=len(changes) - 1) if changes[1:] else ""
            lines = fold([*row, (f"  {earlier}" if earlier else "", "dim")], width)
            if len(lines) > height:
                lines = [*lines[: height - 1], with_ellipsis(lines[height - 1], width)] if height > 0 else ()
            height -= len(lines)
            blocks += (
                [(StatusItem("changes", changes[0].object.key, changes=changes), lines)] if lines else []
            )
        yield (
            StatusItem("changes"),
            [heading_line(tr("Changes"), self._changes_note(len(blocks), len(by_object)), width)],
        )
        yield from blocks

    def _changes_note(self, shown: int, count: int) -> str:
        if self.changes is None:
            return tr("the log was not read")
        note = plural(count, "{count:,} object", "{count:,} objects", none="none in the log")
        if shown < count:
            note = tr("{count:,} of {rows}", count=shown, rows=note)
        return join(", ", (note, tr("without port bindings"))) if self.changes.lacks_bindings else note


def _labels() -> dict[Daemon, str]:
    return {"nb": "NB", "sb": "SB", "northd": "northd", "node": tr("nodes")}
