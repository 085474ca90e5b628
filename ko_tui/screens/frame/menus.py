"""Opening the menu of a row or of a screen, and running its actions."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from inspect import iscoroutine

from textual.events import Key, Paste
from textual.geometry import Region
from textual.widget import Widget

from ko_tui.render.folding import FRAME
from ko_tui.render.lines import plain
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.registry import commands_here
from ko_tui.texts.i18n import join, tr
from ko_tui.widgets.action_groups import split_actions
from ko_tui.widgets.bars import KeyBar
from ko_tui.widgets.menu import Action, ActionGroup, Menu, MenuView
from ko_tui.widgets.shortcuts import ROW_SHORTCUTS, Shortcut
lazy from ko_tui.screens.frame.screen_menu import places_menu, screen_menu

MIN_WIDTH = 80
MAX_WIDTH = 100
_MOVES: dict[Shortcut, Callable[[MenuView], None]] = {
    Shortcut.DOWN: lambda view: view.action_step(1),
    Shortcut.UP: lambda view: view.action_step(-1),
    Shortcut.PAGE_DOWN: lambda view: view.action_page(1),
    Shortcut.PAGE_UP: lambda view: view.action_page(-1),
    Shortcut.HALF_DOWN: lambda view: view.action_page(0.5),
    Shortcut.HALF_UP: lambda view: view.action_page(-0.5),
    Shortcut.TOP: lambda view: view.action_edge(-1),
    Shortcut.BOTTOM: lambda view: view.action_edge(1),
}
_TERMINAL_KEYS = ("ctrl+c", "ctrl+l", "ctrl+z")  # they leave the menu open


@dataclass
class _Level:
    """An open menu. ``source`` returns it as it is now. ``filter`` is None until one is typed."""

    source: Callable[[], Menu | None]
    subject: Hashable
    top: int  # the line of the screen where it begins
    selected: str = ""  # the text of the action that the cursor was moved to
    filter: str | None = None
    is_gone: bool = False  # its row; the next key only closes it


class Menus:
    """The open menus of a screen, each above the one that led to it. They get each key before the screen does."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen
        self.view = MenuView(id="menu")
        self._levels: list[_Level] = []
        self.unlisted: Sequence[Action] = ()  # of the open menu

    @property
    def is_open(self) -> bool:
        return bool(self._levels)

    def offered(self, actions: Iterable[Action]) -> Iterator[Action]:
        """Yield the actions that can run now, each with its text and its key. Of two with one key, the first counts.

        A dashboard opens only YAML and logs.
        """
        shortcuts: set[Shortcut] = set()
        screen = self._screen
        commands = {command.id: command for _, command in commands_here(screen)}
        for action in actions:
            word = action.key
            if action.command:
                command = commands.get(action.command)
                if command is None or not screen.offers(command):
                    continue
                word = f":{command.colon[0]}" if command.colon else ""
                action = action._replace(text=action.text or tr(command.summary), shortcut=command.shortcut)
            elif (
                screen.ko.dashboard and action.run and action.shortcut not in (Shortcut.OBJECT, Shortcut.LOGS)
            ):
                continue
            if action.shortcut is None:
                yield action._replace(key="" if screen.ko.dashboard else word)
            elif action.shortcut not in shortcuts:
                shortcuts.add(action.shortcut)
                yield action._replace(key=screen.ko.keys.shown(action.shortcut))

    def open_row(self, source: Callable[[], Menu | None] | None = None) -> None:
        """Open the menu of the selected row, or that of ``source``; without one, that of the screen."""

        is_dashboard = self._screen.ko.dashboard

        def with_more() -> Menu | None:
            menu = (source or self._screen.row_card)()
            others = [Action(command="app.help", group=ActionGroup.OTHER, is_rare=True)]
            if not is_dashboard:
                text = tr("Go to another screen, or look up a name")
                others.append(Action(text, submenu=self.screens, is_rare=True))
            return menu and menu._replace(actions=[*menu.actions, *others])

        view = self._screen.list_view()
        self._levels = []
        if self._open(with_more, view.line_below_cursor() if view else 0):
            self._screen.menu_opened()
        else:
            self.action_help()

    def open(self, source: Callable[[], Menu]) -> None:
        """Open a menu that belongs to no row."""
        self._levels = []
        self._open(source, 0)

    def screens(self) -> Menu:
        """Return the menu of the other screens and commands."""
        return places_menu(self._screen)

    def action_screens(self) -> None:
        self.open(self.screens)

    def action_help(self) -> None:
        self._screen.prompt.close(submitted=False)
        self.open(partial(screen_menu, self._screen))

    def action_search_actions(self) -> None:
        self.action_help()
        self._set_filter("")

    def _open(self, source: Callable[[], Menu | None], top: int) -> bool:
        menu = source()
        if menu is not None:
            self._levels.append(_Level(source, menu.subject or menu.title, top))
            self._show(menu)
            self._show_keys()
        return menu is not None

    def close(self) -> None:
        """Close all menus."""
        if self.view.visible:
            self._levels = []
            self.view.visible = False
            self._show_keys()

    def update(self) -> None:
        """Show the open menu as it is now. If its row is gone, show that: its actions would apply to another."""
        if not self._levels:
            return
        if menu := self._current():
            self._show(menu)
        else:
            self._levels[-1].filter = None
            self._show(Menu("", [Action(tr("This row is no longer listed. Press any key."))]))

    def _current(self) -> Menu | None:
        """Return the open menu as it is now; None once its row has gone."""
        level = self._levels[-1]
        menu = None if level.is_gone else level.source()
        level.is_gone = menu is None or (menu.subject or menu.title) != level.subject
        return None if level.is_gone else menu

    def _show(self, menu: Menu) -> None:
        level = self._levels[-1]
        menu = menu._replace(actions=list(self.offered(menu.actions)))
        if level.filter is not None:
            menu = _filtered(menu, level.filter)
        elif not menu.is_list:
            menu = self._first_actions(menu, level.source)
        self.unlisted = menu.unlisted
        room = self._room()
        view = self.view
        view.show(menu, room, max(level.top, room.y), partial(self._show_facts, menu))
        texts = [action.text for action in view.actions]
        first = len(texts) - len(menu.actions)
        view.lines_changed(cursor=texts.index(level.selected) if level.selected in texts else first)

    def _first_actions(self, card: Menu, source: Callable[[], Menu | None]) -> Menu:
        """Return a card with the actions that it starts with, and a last one that leads to the others."""
        first, others = split_actions(card.actions)
        if others:
            groups = dict.fromkeys(each.group for each in others if each.group is not ActionGroup.OTHER)
            note = join(", ", (tr(group.value) for group in groups if group))
            submenu = partial(self._other_actions, source)
            first.append(
                Action(tr("More actions"), note=[(note, "dim")], submenu=submenu, group=ActionGroup.OTHER)
            )
        return card._replace(actions=first, unlisted=others)

    def _other_actions(self, source: Callable[[], Menu | None]) -> Menu | None:
        card = source()
        if card is None:
            return None
        first, others = split_actions(self.offered(card.actions))
        return Menu(card.title, others, subject=card.subject, is_list=True, unlisted=first)

    def _room(self) -> Region:
        """Return the part of the screen that a menu may cover: the body's height, and the width of the list's panel."""
        body = self._screen.query_one("#body").region
        view = self._screen.list_view()
        panel = view.parent.region if view and view.region and isinstance(view.parent, Widget) else body
        width = min(max(panel.width, MIN_WIDTH), MAX_WIDTH, body.width)
        return Region(min(panel.x, body.right - width), body.y, width, body.height)

    def _show_facts(self, menu: Menu) -> None:
        self._screen.show_text(menu.title, lines=menu.facts(self._screen.size.width - FRAME))

    def _show_keys(self) -> None:
        for bar in self._screen.query_children(KeyBar):
            bar.lay_out()

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return the keys that work while a menu is open; none otherwise."""
        if not self._levels:
            return ()
        keys = ("enter", tr("run")), ("↑ ↓", tr("choose"))
        if self._levels[-1].filter is not None:
            return *keys, ("", tr("type to filter")), ("esc", tr("clear"))
        filter_key = self._screen.ko.keys.shown(Shortcut.FILTER), tr("/filter")
        return *keys, filter_key, ("esc", tr("back") if self._levels[1:] else tr("close"))

    async def take(self, event: Key | Paste) -> bool:
        """Handle a key if a menu is open, or if it is the shortcut of an action of the row. Return whether it was."""
        if not self._levels:
            return isinstance(event, Key) and await self._run_row_shortcut(event.key)
        if isinstance(event, Key) and event.key in _TERMINAL_KEYS:
            return False
        if self._current() is None:
            self.close()
            return True
        if self._edit_filter(event):
            return True
        shortcut = self._screen.ko.keys.shortcut(event.key) if isinstance(event, Key) else None
        if shortcut is None and isinstance(event, Key):
            self._screen.notices.explain_key(tr("Press / to search this list, or Esc to close it."))
            return True
        return await self._use_shortcut(shortcut)

    async def _use_shortcut(self, shortcut: Shortcut | None) -> bool:
        """Move in the menu, or run an action. Any other shortcut closes it, and is left to the screen."""
        view = self.view
        actions = (*view.actions, *self.unlisted)
        listed = next((each for each in actions if shortcut and each.shortcut is shortcut), None)
        if shortcut in _MOVES:
            _MOVES[shortcut](view)
            self._levels[-1].selected = view.current.text if view.current else ""
        elif shortcut is Shortcut.FILTER:
            self._set_filter("")
        elif shortcut in (Shortcut.BACK, Shortcut.LEFT):
            self._go_back()
        elif shortcut in (Shortcut.OPEN, Shortcut.RIGHT):
            if shortcut is Shortcut.OPEN or (view.current and view.current.submenu):
                await self.run_selected()
        elif listed:
            await self.run(listed)
        else:
            self.close()
            return False
        return True

    def _edit_filter(self, event: Key | Paste) -> bool:
        text = self._levels[-1].filter
        if text is None:
            return False
        if isinstance(event, Paste):
            self._set_filter(text + " ".join(event.text.split()))
        elif event.is_printable and event.character:
            self._set_filter(text + event.character)
        elif event.key in ("backspace", "escape"):
            self._set_filter(text[:-1] if text and event.key == "backspace" else None)
        else:
            return False
        return True

    def _set_filter(self, text: str | None) -> None:
        self._levels[-1].filter = text
        self._levels[-1].selected = ""
        self.update()
        self._show_keys()

    def _go_back(self) -> None:
        self._levels.pop()
        if self._levels:
            self.update()
            self._show_keys()
        else:
            self.close()

    async def _run_row_shortcut(self, key: str) -> bool:
        screen = self._screen
        shortcut = screen.ko.keys.shortcut(key)
        if (
            shortcut not in ROW_SHORTCUTS
            or screen.focused is None
            or screen.focused is not screen.list_view()
        ):
            return False
        menu = screen.row_card()
        for action in self.offered(menu.actions if menu else ()):
            if action.run and action.shortcut is shortcut:
                await self.run(action)
                return True
        return False

    async def run_selected(self) -> None:
        """Run the action under the cursor."""
        if self._levels and self.view.current:
            await self.run(self.view.current)

    async def run(self, action: Action) -> None:
        """Open the submenu of an action, or else close the menus and run it."""
        screen = self._screen
        if action.submenu:
            self._levels[-1].selected = action.text
            self._open(action.submenu, self._levels[-1].top)
            return
        is_gone = self.is_open and self._current() is None
        self.close()
        if is_gone:
            return
        if action.run and iscoroutine(result := action.run()):
            await result
        for node, command in commands_here(screen):
            if command.id == action.command:
                await screen.app.run_action(command.does, default_namespace=node)


def _filtered(menu: Menu, text: str) -> Menu:
    """Return the list of those actions of a menu that have all words of a text."""
    words = text.lower().split()
    actions = (*menu.actions, *menu.unlisted)
    found = [
        each._replace(group=None) for each in actions if all(word in _search_text(each) for word in words)
    ]
    return Menu(f"{menu.title}  /{text}", found)


def _search_text(action: Action) -> str:
    return f"{action.text} {plain(action.note)} {action.key}".lower()
