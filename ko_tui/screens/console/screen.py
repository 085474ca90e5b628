"""The console: a prompt for the tools of kubectl ko that the guard allows."""

from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import ClassVar, Self

from textual import on
from textual.binding import Binding
from textual.widget import Widget

from ko_tui.ovn.output.lflow_list import parse_flow
from ko_tui.render.lines import Piece
from ko_tui.screens.console.completion import complete_tool_call
from ko_tui.screens.console.runner import ToolRunner
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.prompt.completion_names import request_names
from ko_tui.screens.frame.prompt.words import without_secrets
from ko_tui.screens.frame.text import scroll_hints
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import SCREEN_MODES, Command, bindings
from ko_tui.widgets.input_history import InputHistory
from ko_tui.widgets.menu import Action, ActionGroup, Menu, command_actions
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView
lazy from ko_tui.screens.console.flow_card import open_flow_card

SIGN = "> "
WELCOME = (
    N_("Type a tool and its arguments; Tab completes, Up goes back in history."),
    "",
    N_("  nbctl show                        NB database, on the leader"),
    N_("  sbctl list Chassis                SB database, on the leader"),
    N_("  vsctl NODE show                   Open vSwitch of a node"),
    N_("  ofctl NODE dump-flows br-int      OpenFlow flows of a node"),
    N_("  dpctl NODE dump-conntrack         conntrack entries of a node"),
    N_("  appctl NODE ofproto/trace br-int  daemons of a node"),
    N_("  watch COMMAND                     repeat a command"),
    "",
    N_("Changes need --allow-write. Press e to type, Esc to scroll the output."),
)


class ConsoleScreen(BaseScreen):
    """The output of the last command, and below it the prompt for the next one."""

    mode = "console"
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command("console.type", Shortcut.EDIT, N_("Type a command")),
        Command("console.filter", Shortcut.FILTER, N_("Find in the output"), N_("/find")),
    )
    BINDINGS = [
        *bindings(commands),
        Binding("pageup", "page(-1)", show=False),  # these also work while the prompt has the focus
        Binding("pagedown", "page(1)", show=False),
    ]

    def __init__(self) -> None:
        super().__init__()
        self.last = ""  # the last command line
        self._runner = ToolRunner(self)

    def body(self) -> Iterable[Widget]:
        yield ListPanel(TextView("\n".join(map(tr, WELCOME)), prose=True, id="output"), title=tr("Output"))

    @cached_property
    def _history(self) -> InputHistory:
        return InputHistory("console", most=self.ko.settings.history_lines)

    def set_up(self) -> None:
        self.call_after_refresh(self._open_first_prompt)

    def _open_first_prompt(self) -> None:
        if not self.last:  # otherwise a command opened the screen
            self.action_type()

    def load(self, *, fresh: bool = False) -> None:
        if not fresh:
            for kind in ("node", "datapath"):
                request_names(self, kind)
        elif self.last:
            self._start(self.last)
        else:
            self.notices.explain_key(tr("No command has been run yet. Press e to type one."))

    def crumbs(self) -> Sequence[str]:
        return (self.last,)

    def facts(self) -> list[Piece]:
        watching: list[Piece] = [(tr("watching"), "accent")] if self._runner.watching else []
        return [*watching, *super().facts()]

    def hints(self) -> Sequence[tuple[str, str]]:
        return *super().hints(), *scroll_hints(self)

    def action_type(self) -> None:
        if not self.typing:
            self.prompt.open(SIGN, history=self._history.lines(), completer=self._complete)

    def row_menu(self) -> Menu:
        others = command_actions("console.filter", "app.copy", "app.save", "app.exact")
        return Menu(tr("Output"), [Action(command="console.type", group=ActionGroup.INSPECT), *others])

    def activate_line(self) -> None:
        if parse_flow(self.copy_text()).known and (card := self.row_card()):
            open_flow_card(self, card.actions)
        else:
            super().activate_line()

    def _complete(self, text: str) -> list[tuple[str, str]]:
        if not text and self.last:
            return []  # the output needs the room
        return complete_tool_call(text, self.ko.completion_names)

    @on(PromptLine.Changed)
    def _switch_tab(self, event: PromptLine.Changed) -> None:
        """Go to a tab whose key is typed on the empty line. No command begins with a digit."""
        screen_mode = next(
            (
                screen_mode
                for screen_mode in SCREEN_MODES
                if screen_mode.key and screen_mode.key == event.text
            ),
            None,
        )
        if event.sign == SIGN and screen_mode is not None:
            self.prompt.close(submitted=False)
            self.navigator.begin_visit(screen_mode.mode, "")

    def apply_args(self, args: str) -> None:
        if self.prompt.sign == SIGN:
            self.prompt.close(submitted=False)
        self._start(args)

    def prompt_submitted(self, sign: str, text: str) -> None:
        line = text.strip()
        if sign != SIGN or not line:
            return
        if line.startswith(":"):  # typed out of habit from the other screens
            self.run_line(line[1:])
            return
        self._start(line)
        if not self._runner.watching:
            self.action_type()

    def _start(self, line: str) -> None:
        line = without_secrets(line)
        self._history.add(line)
        self.last = line
        self._runner.start(line)
        self.update_title()

    def action_page(self, step: int) -> None:
        self.view.action_page(step)

    def action_stop(self) -> None:
        self._runner.stop_watching()
        super().action_stop()

    async def action_back(self) -> None:
        if not self._runner.watching:
            await super().action_back()
            return
        self._runner.stop_watching()
        self.cancel_task("tool")
        self.update_title()
        self.notices.show(tr("Stopped watching."))

    def exact_commands(self) -> list[str]:
        run = self._runner.last_run
        return [run.kubectl()] if run is not None else []

    def raw_text(self) -> tuple[str, str]:
        return self.view.as_text(), "plain"
