"""Network policies and security groups: which pods each selects, and what it allows."""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.backend.commands.whois.owners import Owner, read_index
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.network.policies.selected_pods import selected_pods
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.columns import Column
from ko_tui.render.lines import Line, points, section, text_lines
from ko_tui.screens.frame.links import object_at
from ko_tui.screens.frame.object_menu import object_actions, object_row, object_title
from ko_tui.screens.frame.table import DetailsScreen, filter_command, pane_command
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.menu import Action, ActionGroup, Menu
from ko_tui.widgets.side_pane import SidePane
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel


class PoliciesScreen(DetailsScreen["Owner"]):
    """NetworkPolicies and cluster-wide policies."""

    mode = "netpol"
    topic = "policies"
    activity = N_("listing policies")
    heading = N_("Policies, with what they select and allow")
    kinds: ClassVar[tuple[str, ...]] = POLICY_KINDS[:-1]
    commands: ClassVar[tuple[Command[Self], ...]] = (
        filter_command("policies"),
        pane_command("policies"),
    )

    def __init__(self, only: ObjectRef | None = None) -> None:
        """With ``only``, it shows that policy with its details."""
        super().__init__()
        self._only = only
        self._pods: dict[tuple[str, str], Sequence[str]] = {}  # by the key of the policy that selects them

    def body(self) -> Iterable[Widget]:
        columns: list[Column[Owner]] = [
            Column(N_("KIND"), lambda policy: policy.ref.kind, "dim", 13, 26, rank=1),
            Column(N_("NAME"), lambda policy: policy.name, "name", 16, 50, middle=True),
            Column(N_("SELECTS"), lambda policy: policy.selects, "", 20, 60),
            Column(N_("RULES"), lambda policy: "; ".join(policy.rules), "", 30, 200, is_answer=True),
        ]
        empty = tr("Waiting for the policies.")
        yield from self.panes(
            LineTable(columns, identity=lambda policy: policy.name, empty=empty),
            SidePane(id="policy", title=tr("Details")),
            self.heading,
        )

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> list[Owner]:
        index = read_index(session)
        self.report_caveats(cancel, index.problems)
        if only := self._only:
            return [
                owner for owner in index.owners if (owner.ref.kind, owner.ref.path) == (only.kind, only.path)
            ]
        return [owner for owner in index.owners if owner.ref.kind in self.kinds]

    def show_result(self, result: list[Owner]) -> None:
        self.table.empty = (
            tr("None found. Some objects could not be read.") if self.caveats else tr("The cluster has none.")
        )
        if self._only and not self.caveats:
            self.table.empty = tr("{name} does not exist.", name=self._only.path)
        self._pods.clear()
        self.table.show(result)
        if self._only and result and not self.taken_at:
            self.open_pane()
        self.mark_loaded(plural(len(result), "{count} item", "{count:,} items"))
        self.show_details()

    def show_details(self) -> None:
        """Show the policy in the pane. While that or its menu is open, read its pods."""
        policy = self.table.current
        if policy is None or not (self.pane.display or self.menus.is_open):
            self.pane.show_titled(())
            return
        title: Line = [(f"{policy.ref.kind} ", "dim"), (policy.name, "strong")]
        pods = self._pods.get(policy.ref.key)
        self.pane.show_titled([title, *_policy_lines(policy), *section(tr("Pods"), text_lines(*pods or ()))])

        def show(selected: Sequence[str]) -> None:
            self._pods[policy.ref.key] = selected
            self.show_details()

        if pods is None:
            self.run_task("selected", lambda session, _cancel: selected_pods(session, policy.ref), show)

    def menu_opened(self) -> None:
        self.show_details()

    def menu_of(self, row: Owner) -> Menu:
        pods = self._pods.get(row.ref.key, ())
        _rules, *actions = object_actions(self, row.ref)
        if pods:
            text = plural(
                len(pods), "List the pod that it selects", "List the {count:,} pods that it selects"
            )
            listed = partial(_pod_menu, self, row, pods)
            actions.insert(1, Action(text, submenu=listed, group=ActionGroup.RELATED))
        return Menu(object_title(row.ref), actions, lambda _: _policy_lines(row))

    async def action_back(self) -> None:
        await (self.navigator.back() if self._only else super().action_back())


class GroupsScreen(PoliciesScreen):
    """Security groups of Kube-OVN."""

    mode = "sg"
    heading = N_("Security groups, with what they select and allow")
    kinds = POLICY_KINDS[-1:]


def _policy_lines(policy: Owner) -> list[Line]:
    return [
        *section(tr("Selects"), text_lines(policy.selects))[1:],
        *section(tr("Rules"), points(policy.rules)),
    ]


def _pod_menu(screen: PoliciesScreen, policy: Owner, pods: Sequence[str]) -> Menu:
    actions = [object_row(screen, object_at("Pod", pod)) for pod in pods]
    return Menu(tr("Pods of {name}", name=policy.name), actions, is_list=True)
