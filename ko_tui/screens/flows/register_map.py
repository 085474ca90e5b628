"""The register map of one switch or router: what each register holds, and which tables set and read it."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import groupby
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.model.flows.logical import DatapathInfo, logical_flows
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.register_map import RegisterUse, datapath_registers
from ko_tui.ovn.layout.releases import infer_version, pipeline_of, pipeline_title
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.explain.registers import register_rows
from ko_tui.render.flows.tables import Card, card_lines, dotted
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import BLANK, Line, text_lines
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.text import FIND
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import plural, tr
from ko_tui.widgets.block_list import BlockList
from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Action, Menu, command_actions
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel


class RegisterMapScreen(BaseScreen):
    """The pipeline of the table ``stage`` is listed first."""

    mode = "flows"
    topic = "registers"
    transient = True
    commands: ClassVar[tuple[Command[Self], ...]] = (FIND,)

    def __init__(self, datapath: DatapathInfo, stage: str = "") -> None:
        super().__init__()
        self.datapath = datapath
        self.activity = tr("fetching the flows of {name}", name=datapath.name)
        self.entries: BlockList[RegisterUse | None] = BlockList(self._draw)
        self._first = pipeline_of(stage)
        self._registers: Sequence[RegisterUse] = ()

    def body(self) -> Iterable[Widget]:
        yield ListPanel(self.entries, title=tr("Registers of {name}", name=self.datapath.name))

    def crumbs(self) -> Sequence[str]:
        return self.datapath.name, tr("registers")

    def hints(self) -> Sequence[tuple[str, str]]:
        return *super().hints(), ("esc", tr("back"))

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Cached[list[RegisterUse]]:
        flows = logical_flows(session, self.datapath.name, refresh=fresh, cancel=cancel)
        stages = flows.value.stages(self.datapath.uuid) or flows.value.stages(self.datapath.name)
        version = infer_version((stage.stage, stage.table) for stage in stages) or DEFAULT
        return Cached(datapath_registers(stages, version), flows.taken_at)

    def show_result(self, result: Cached[list[RegisterUse]]) -> None:
        self._registers = sorted(result.value, key=lambda register: register.pipeline != self._first)
        self.entries.block = self.entries.block or 1
        self.mark_loaded(plural(len(result.value), "1 register", "{count:,} registers"), result.taken_at)
        self._draw()

    def _draw(self) -> None:
        if self.taken_at:
            none = (None, text_lines(tr("No flow of this switch or router uses a register."), tone="dim"))
            self.entries.show_blocks(list(self._blocks(self.app.size.width - FRAME)) or [none])
            self.row_changed()

    def _blocks(self, width: int) -> Iterator[tuple[RegisterUse | None, Sequence[Line]]]:
        for pipeline, group in groupby(self._registers, key=lambda register: register.pipeline):
            registers = list(group)
            heading, rows = register_rows(registers, width)
            yield None, [[(pipeline_title(pipeline), "head")], heading]
            if registers[-1] is not self._registers[-1]:
                rows[-1] = [*rows[-1], BLANK]
            yield from zip(registers, rows, strict=True)

    def row_menu(self) -> Menu:
        general = command_actions("text.filter", "app.copy", "app.save")
        register = self.entries.selected
        if register is None:
            text = tr(
                "Registers pass values from one table to a later one. They are cleared between pipelines."
            )
            return Menu(tr("Registers"), general, lambda _: text_lines(text))
        flows = partial(self._show_flows, register)
        actions = [
            Action(tr("Show the flows that set or read it"), flows, Shortcut.LOGICAL_FLOWS),
            Action(tr("Explain this register"), partial(self.inspector.take_explain, register.name)),
            *general,
        ]
        title = dotted(register.name, pipeline_title(register.pipeline))
        return Menu(title, actions, partial(_register_facts, register), (title, register.key))

    def _show_flows(self, register: RegisterUse) -> None:
        stage = next((table.stage for table in (*register.read_by, *register.set_by)), "")
        self.app.push_screen(make_screen("logical flows", self.datapath, stage, register.name))

    def copy_text(self) -> str:
        return self.entries.block_text()


def _register_facts(register: RegisterUse, width: int) -> list[Line]:
    meaning = meaning_of("registers", register.key)
    users = {
        tr("Set by"): register.set_by,
        tr("Read by"): register.read_by,
        tr("Reset by"): register.cleared_by,
    }
    card: Card = {
        tr("Holds"): text_lines(meaning.meaning if meaning else tr("unknown")),
        **{
            label: text_lines(*(f"{table.number} {table.stage}" for table in tables), tone="name")
            for label, tables in users.items()
        },
    }
    return card_lines(card, width)
