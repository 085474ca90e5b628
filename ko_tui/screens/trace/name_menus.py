"""The cards of the names in the flow of the selected stage."""

import shlex
from collections.abc import Callable, Iterator
from functools import partial

from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.render.trace.name_card import StageName
from ko_tui.render.trace.step_page import page_names
from ko_tui.render.trace.watches import watchable_names
from ko_tui.render.trace.write_table import stage_label
from ko_tui.screens.frame.object_menu import object_row
from ko_tui.texts.i18n import tr
from ko_tui.widgets.menu import Action, ActionGroup, Menu
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.ovn.explain.flow_names import FlowName
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.screens.frame.base import BaseScreen
lazy from ko_tui.widgets.trace_view import TraceView


class NameMenus:
    """Makes the card of a name, and the list of all names."""

    def __init__(
        self,
        screen: BaseScreen,
        view: TraceView,
        follow_register: Callable[[str], None],
        find_facts: Callable[[], None],
    ) -> None:
        self._screen = screen
        self._view = view
        self._path = view.rail_view
        self._follow_register = follow_register
        self._find_facts = find_facts

    def _in_stage(self, name: FlowName) -> StageName:
        return StageName(name, self._path.rail.stages, self._path.current_number, self._view.flow_facts)

    def of_stage(self) -> Menu:
        """Return the list of the names of the selected stage."""
        self._find_facts()
        names = page_names(self._path.rail, self._path.current_number, self._view.flow_facts)
        keys = dict(zip((*names[-1:], *names[:1]), (Shortcut.PREVIOUS_NAME, Shortcut.PANE), strict=False))
        actions = [
            Action(
                name.text,
                shortcut=keys.get(name),
                note=[(self._in_stage(name).kind, "dim")],
                submenu=partial(self.of_name, name),
            )
            for name in names
        ]
        return Menu(tr("Names in this flow"), actions, is_list=True)

    def of_name(self, name: FlowName) -> Menu:
        """Return the card of a name."""
        used = self._in_stage(name)
        return Menu(used.title, list(self._actions(used)), used.lines)

    def _actions(self, used: StageName) -> Iterator[Action]:
        kind, text = used.name
        screen = self._screen
        if kind in ("register", "field"):
            yield from self._value_actions(used)
        elif kind == "port":
            yield from self._object_actions(self._view.flow_facts.names.port(text))
        elif kind != "action":
            yield from self._set_actions(used)
        if kind == "port":
            flows = shlex.join([self._path.rail.stages[self._path.current_number].datapath, f"/{text}"])
            run = partial(screen.navigator.begin_visit, "flows", flows)
            yield Action(tr("Show the flows that name it"), run, group=ActionGroup.INSPECT)
        else:
            run = partial(screen.inspector.take_explain, text)
            yield Action(tr("Explain {name}", name=text), run, group=ActionGroup.INSPECT)

    def _value_actions(self, used: StageName) -> Iterator[Action]:
        path = self._path
        write = used.write
        jumps = {
            tr("Go to where it is read next"): write.reader if write else None,
            tr("Go to where it was set"): used.setter,
        }
        for text, index in jumps.items():
            if index is not None and index != path.current_number:
                select = partial(path.select, RailRow("stage", index))
                yield Action(text, select, note=[(stage_label(path.rail.stages[index]), "dim")])
        if path.current and used.name.text in watchable_names(path.current):
            yield Action(tr("Follow it along the path"), partial(self._follow_register, used.name.text))

    def _set_actions(self, used: StageName) -> Iterator[Action]:
        if named := self._view.flow_facts.sets.get(used.name.text):
            tested = used.tested
            member = named.member_for(tested.value) if tested else None
            yield from self._object_actions(member.owner if member else None, tr("matched"))
            yield from self._object_actions(named.owner, tr("owner"))

    def _object_actions(self, owner: ObjectRef | None, note: str = "") -> Iterator[Action]:
        if owner and owner.kind not in ("RouterPort", "GatewayPort"):
            yield object_row(self._screen, owner, note)._replace(group=ActionGroup.RELATED)
