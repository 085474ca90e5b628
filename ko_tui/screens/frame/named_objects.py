"""The menu of a line of text, with the objects that it names."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.whois.owners import read_index
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.object_menu import object_row
from ko_tui.screens.frame.prompt.advice import advised_command
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
from ko_tui.widgets.menu import Action, ActionGroup, Menu

_STAGE = regex(r"\bl[sr]_(?:in|out)_\w+")
_PLAIN_WORD = regex(r"(?<![\w./@-])[A-Za-z]+(?![\w/@-]|\.\w)")


def objects_in(session: Cluster, text: str, *, is_prose: bool) -> list[ObjectRef]:
    """Return the objects that a line names. In prose, a plain word such as "hairpin" is not a name."""
    names = _PLAIN_WORD.sub("_", text) if is_prose else text
    return [owner.ref for owner in read_index(session).named_in(names)]


def open_line_menu(screen: BaseScreen, known: Sequence[ObjectRef] = (), *, is_prose: bool = False) -> None:
    """Open the menu of the selected line, once the objects that it names are found, unless they are ``known``."""
    text = screen.copy_text()

    def show(objects: Sequence[ObjectRef]) -> None:
        if screen.copy_text() == text:
            screen.menus.open_row(
                partial(_with_objects, screen, [object_row(screen, ref) for ref in objects])
            )

    if known or screen.ko.dashboard or advised_command(text) or not text.strip():
        show(known)
        return
    screen.run_task(
        "names",
        lambda session, _cancel: objects_in(session, text, is_prose=is_prose),
        show,
        label=tr("finding the object"),
        on_error=lambda _error: show(()),  # the other actions need no cluster
        opens_screen=True,
    )


def _with_objects(screen: BaseScreen, objects: Sequence[Action]) -> Menu | None:
    """Return the menu of the line. It begins with the command that the line advises, or with its objects."""
    menu = screen.row_card()
    if menu is None:
        return None
    menu = menu._replace(actions=[*_table_actions(screen), *menu.actions])
    if advised := advised_command(screen.copy_text()):
        prompt = partial(open_command_prompt, screen, advised)
        objects = [Action(tr("Type :{command}", command=advised), prompt, group=ActionGroup.CHECK)]
    elif len(objects) == 1 and objects[0].submenu and (only := objects[0].submenu()):
        return Menu(
            only.title,
            [*only.actions, *menu.actions],
            lambda width: [*menu.facts(width), *only.facts(width)],
            menu.subject,
        )
    return menu._replace(actions=[*objects, *menu.actions])


def _table_actions(screen: BaseScreen) -> list[Action]:
    """Return an action for each of OVN's tables that the line names."""
    stages = dict.fromkeys(_STAGE.findall(screen.copy_text()))
    return [
        Action(
            tr("Explain the table {name}", name=stage),
            partial(screen.inspector.take_explain, stage),
            group=ActionGroup.INSPECT,
        )
        for stage in stages
        if meaning_of("stages", stage)
    ]
