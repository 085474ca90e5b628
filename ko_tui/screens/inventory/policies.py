"""Network policies and security groups: whom each selects, and what it allows."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.backend.inventory.owners import Owner, read_index
from ko_tui.backend.inventory.policies import POLICIES, selected_pods
from ko_tui.i18n import N_, plural, tr
from ko_tui.render.lines import Line, points, section, text_lines
from ko_tui.screens.table import DetailsScreen, filter_command
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.screens.links import ObjectLookup


class PoliciesScreen(DetailsScreen["Owner"]):
    """NetworkPolicies, and those of the whole cluster."""

    mode = "netpol"
    enter_hint = "details"
    topic = "policies"
    activity = tr("listing policies")
    heading = tr("Policies, with what they select and allow")
    kinds: ClassVar[tuple[str, ...]] = POLICIES[:-1]
    commands: ClassVar[tuple[Command, ...]] = (
        Command("policies.details", "d", N_("Toggle details pane"), action="details"),
        object_command("policies"),
        filter_command("policies"),
        Command("policies.pane", "tab", N_("Switch between list and details"), action="other_pane"),
    )

    def body(self) -> Iterable[Widget]:
        columns: list[Column[Owner]] = [
            Column(N_("KIND"), lambda p: p.ref.kind, "dim", 13, 26, rank=1),
            Column(N_("NAME"), lambda p: p.name, "name", 16, 50, middle=True),
            Column(N_("SELECTS"), lambda p: p.selects, "", 20, 60),
            Column(N_("RULES"), lambda p: "; ".join(p.rules), "", 30, 200, is_answer=True),
        ]
        empty = tr("Waiting for the policies.")
        yield from self.panes(
            LineTable(columns, identity=lambda p: p.name, empty=empty),
            SidePane(id="policy", title=tr("Details")),
            self.heading,
        )

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> list[Owner]:
        return [one for one in read_index(session, cancel=cancel).owners if one.ref.kind in self.kinds]

    def show_result(self, answer: list[Owner]) -> None:
        self.table.empty = tr("The cluster has none.")
        self.table.show(answer)
        self.mark_loaded(plural(len(answer), "{count} item", "{count:,} items"))
        self.show_details()

    def show_details(self) -> None:
        policy = self.table.current
        if policy is None or not self.pane.display:
            self.pane.show_titled(())
            return
        title: Line = [(f"{policy.ref.kind} ", "dim"), (policy.name, "strong")]
        lines = [
            title,
            *section(tr("Selects"), text_lines(policy.selects))[1:],
            *section(tr("Rules"), points(policy.rules)),
        ]
        self.pane.show_titled(lines)

        self.run_task(
            "selected",
            lambda session, _cancel: selected_pods(session, policy.ref),
            lambda pods: self.pane.show_titled([*lines, *section(tr("Pods"), points(pods))], stay=True),
        )

    def object_of(self, row: Owner) -> ObjectLookup:
        return row.ref


class GroupsScreen(PoliciesScreen):
    """Security groups of Kube-OVN."""

    mode = "sg"
    heading = tr("Security groups, with what they select and allow")
    kinds = POLICIES[-1:]
