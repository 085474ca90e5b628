"""What the screens of logical flows and of OpenFlow share: tables and their rules, and the keys for them."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from textual.widget import Widget

from ko_tui.backend.model.flows.owners import FlowOwners, find_owners
from ko_tui.backend.model.flows.pipeline import RuleTable
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.render.flows.tables import RuleRenderer, dotted
from ko_tui.render.lines import Piece
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.menu import Action, ActionGroup, Menu, command_actions
from ko_tui.widgets.rule_browser import Level, RuleBrowser
from ko_tui.widgets.shortcuts import Shortcut


def _shows_rules(screen: object) -> bool:
    return isinstance(screen, BrowserScreen) and (screen.in_rules or not screen.browser.opens_with_right)


BROWSER_COMMANDS: tuple[Command, ...] = (
    Command("flows.pane", Shortcut.PANE, N_("Switch between tables and rules"), action="other_pane"),
    Command("flows.filter", Shortcut.FILTER, N_("Filter: a pod, port=80, table=12, or any text")),
    Command(
        "flows.drops",
        Shortcut.PROBLEMS,
        N_("Show only the rules that drop packets, or all"),
        N_("drops"),
        action="only_drops",
    ),
    Command(
        "flows.unfold",
        Shortcut.UNFOLD,
        N_("Show all rules, or fold those without packets"),
        when=_shows_rules,
    ),
    Command("flows.syntax", Shortcut.SYNTAX, N_("Show flows in OVN's syntax, or in words")),
    object_command("flows"),
)


class BrowserScreen[R](BaseScreen):
    """Rules in the order in which they are evaluated. It opens on the table ``stage``, filtered by ``text``."""

    AUTO_FOCUS = ""
    legend = {
        "●": N_("matched by the traced packet"),
        "▸ ▾": N_("folded, unfolded"),
        "├": N_("one of several similar flows"),
        "⊘ ✖": N_("blocked by a policy, dropped by another rule"),
        "▲": N_("not from OVN"),
        "-": N_("not on any node that was read"),
    }

    def __init__(self, renderer: RuleRenderer[R], stage: str, text: str) -> None:
        super().__init__()
        self.browser = RuleBrowser(renderer)
        self.stage = stage  # the table to select when the filter changes
        self.text = text
        self.only_drops = False
        self._has_own_drops = False  # that was chosen on this screen, so Esc undoes it
        self.total = 0  # flows
        self.shown: Sequence[RuleTable[R]] = ()
        self.in_rules = bool(stage or text)  # the rules have the focus, not the tables
        self._entered_rules = False  # by Enter, so Esc returns to the tables

    def apply_filter(self) -> None:
        """Show the loaded flows that match ``text``."""
        raise NotImplementedError

    def search(
        self, find: Callable[[], Sequence[RuleTable[R]]], show: Callable[[Sequence[RuleTable[R]]], None]
    ) -> None:
        """Run a slow filter in a thread. The rows of the previous filter stay only while the user is typing."""
        pause = TYPING_PAUSE if self.typing else 0
        if not self.typing:
            self.browser.show((), empty=tr("Searching the flows…"))
        self.run_task(
            "filter", lambda _, cancel: [] if cancel.wait(pause) else find(), show, label=tr("filtering")
        )

    def body(self) -> Iterable[Widget]:
        yield self.browser

    def set_up(self) -> None:
        self.browser.rules.shows_syntax = self.ko.shows_syntax
        self.focus_list()

    def list_view(self) -> LineView:
        return self.browser.rules if self.in_rules else self.browser.tables

    def hints(self) -> Sequence[tuple[str, str]]:
        return *super().hints(), *([("←", tr("tables"))] if self.in_rules else ())

    def row_menu(self) -> Menu | None:
        """Return the menu of the selected rule, or else that of the selected table."""
        table = self.browser.table
        if table is None:
            return None
        rules = self.browser.rules
        rule = rules.current if self.in_rules else None
        fold = tr("Fold the rules without packets") if rules.shows_all else tr("Show all rules of this table")
        enter = Action(tr("Show its rules"), self._enter_rules)
        syntax = tr("Show the flows in words") if rules.shows_syntax else tr("Show the flows in OVN's syntax")
        actions = [
            *([] if self.in_rules else [enter]),
            *self.rule_actions(rule),
            *([self._explain_action(table.stage)] if meaning_of("stages", table.stage) else ()),
            Action(syntax, command="flows.syntax", group=ActionGroup.VIEW),
            Action(fold, command="flows.unfold"),
            *command_actions("flows.drops", "flows.filter", "flows.pane"),
            Action(tr("Copy this table") if rule is None else tr("Copy this flow"), command="app.copy"),
            *command_actions("app.save", "app.raw", "app.exact"),
        ]
        heading = () if rule is None else rules.renderer.heading(rule)
        title = dotted(f"{table.number} {table.stage}", *heading[:1])
        return Menu(title, actions, self.browser.fact_lines, (title, *heading))

    def _explain_action(self, stage: str) -> Action:
        explain = partial(self.inspector.take_explain, stage)
        return Action(tr("Explain this table"), explain, group=ActionGroup.INSPECT)

    def rule_actions(self, rule: R | None) -> Iterable[Action]:
        """Return the first actions for a rule; with None, for its table."""
        raise NotImplementedError

    def facts(self) -> list[Piece]:
        if not self.taken_at or "filter" in self.tasks:
            return []
        if not (self.text or self.only_drops):
            return [(plural(self.total, "{count:,} flow", "{count:,} flows"), "")]
        shown = sum(table.count for table in self.shown)
        count: Piece = (tr("{shown:,} of {total:,} flows", shown=shown, total=self.total), "")
        return [(tr("only drops"), "accent"), count] if self.only_drops else [count]

    def show_load_error(self, paragraphs: Sequence[str]) -> bool:
        if self.taken_at:
            return False
        self.browser.show((), empty="\n\n".join(paragraphs))
        return True

    def show_details(self) -> None:
        """Show the list that has the focus, and look up the owners of the rules around the cursor."""
        lists_results = self.text and (len(self.shown) != 1 or self.typing) and not self._entered_rules
        level: Level = "rules" if self.in_rules else "tables"
        self.browser.show_level("both" if lists_results else level)
        if self.browser.table is not None and not self.typing and self.focused is not self.list_view():
            self.focus_list()  # the tables were hidden while no flow matched
        rules = self.browser.rules
        owners = rules.renderer.owners
        uuids = sorted(set(rules.renderer.uuids(rules.nearby_rules())) - owners.requested)
        if uuids and not self.typing and "owners" not in self.tasks:
            owners.requested.update(uuids)
            self.run_task(
                "owners", lambda session, cancel: find_owners(session, uuids, cancel), self.add_owners
            )

    def add_owners(self, added: FlowOwners) -> None:
        """Show the owners that were found."""
        owners = self.browser.rules.renderer.owners
        owners.rows |= added.rows
        owners.services |= added.services
        self.browser.show_rules()
        self.show_details()

    def keep_table(self) -> None:
        """Keep the selected table selected when the flows or the filter change."""
        if self.browser.table is not None:
            self.stage = self.browser.table.stage

    def filter_text(self) -> str:
        return self.text

    hiding_filter = filter_text

    def filter_changed(self, text: str) -> None:
        if text == self.text and "filter" not in self.tasks:
            self.show_details()
            return
        if self.text and not text and not self.typing:
            self.keep_table()
        self.text = text
        if self.taken_at:
            self.apply_filter()

    def action_filter(self) -> None:
        if self.in_rules:
            self.keep_table()
        else:
            self.stage = ""
        self.list_search.action_filter()

    def selected_rule(self) -> R | None:
        """Return the rule whose card is shown. If there is none, show a message."""
        rule = self.browser.rules.current if self.in_rules else None
        if rule is None:
            self.notices.explain_key(tr("Select a flow first."))
        return rule

    def watch_focused(self, old: Widget | None, new: Widget | None) -> None:
        """Show the pane that gets the focus at once: while it is hidden, a late Hide event would blur it."""
        super().watch_focused(old, new)
        if new in (self.browser.rules, self.browser.tables) and self.browser.table is not None:
            self.in_rules = new is self.browser.rules
            self._entered_rules = self._entered_rules and self.in_rules
            self.show_details()

    def activate_line(self) -> None:
        rules = self.browser.rules
        if self.browser.table is None:
            super().activate_line()
        elif not self.in_rules:
            self._enter_rules()
        elif rules.position is None:
            self.action_unfold()
        elif len(rules.selected) > 1:
            rules.toggle_group(rules.position.group)
        else:
            super().activate_line()
        self.show_details()

    def _enter_rules(self) -> None:
        self._entered_rules = True
        self.set_focus(self.browser.rules)

    def action_syntax(self) -> None:
        rules = self.browser.rules
        rules.shows_syntax = self.ko.shows_syntax = not rules.shows_syntax
        rules.lay_out()
        self.show_details()

    def action_only_drops(self) -> None:
        self.keep_table()
        self.only_drops = self._has_own_drops = not self.only_drops
        if self.taken_at:
            self.apply_filter()

    def why_empty(self) -> str:
        """Return which filter hides all flows; "" if there is none."""
        if self.only_drops:
            return tr("No matching rule drops packets. Press ! to show the others.")
        return tr("No match for {text!r}. Esc clears the filter.", text=self.text) if self.text else ""

    def action_unfold(self) -> None:
        rules = self.browser.rules
        if not rules.size:  # a narrow terminal shows the tables
            self._enter_rules()
        before = len(rules.contents)
        rules.toggle_all()
        if len(rules.contents) == before:
            self.notices.explain_key(tr("All rules of this table are shown."))
        self.show_details()

    def action_other_pane(self) -> None:
        self.set_focus(self.browser.tables if self.in_rules else self.browser.rules)

    async def action_back(self) -> None:
        if self._entered_rules and not self.back_clears_filter():
            self.set_focus(self.browser.tables)
        elif self._has_own_drops and not self.back_clears_filter():
            self.action_only_drops()
        else:
            await super().action_back()
