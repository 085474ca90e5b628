"""The facts about a name in the flow of a traced stage."""

from collections.abc import Iterator, Sequence

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import find_setter
from ko_tui.ovn.explain.flow_names import FlowName, find_names
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.explain.trace.match_clauses import match_clauses, value_before
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.explain.trace.writes import stage_writes
from ko_tui.render.explain.named_sets import set_lines
from ko_tui.render.folding import folded
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.trace.flow_code import value_pieces
from ko_tui.render.trace.stage_card import CardEntry, listed_rows
from ko_tui.render.trace.write_table import (
    change_parts,
    list_parts,
    other_readers,
    reader_label,
    stage_label,
    table_labels,
)
from ko_tui.texts.i18n import N_, tr, tr_in
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
lazy from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue
lazy from ko_tui.ovn.explain.trace.writes import Write

_KINDS = {
    "set": N_("address set"),
    "group": N_("port group"),
    "port": N_("logical port"),
    "register": N_("register"),
    "field": N_("field"),
    "action": N_("action"),
}


class StageName:
    """A name as it is used in stage ``index``."""

    def __init__(
        self, name: FlowName, stages: Sequence[ExplainedStage], index: int, facts: FlowFacts
    ) -> None:
        self.name = name
        self._stages = stages
        self._index = index
        self._stage = stages[index]
        self._facts = facts
        self._context = facts.context(self._stage)

    @property
    def kind(self) -> str:
        """The kind of the name, for display."""
        return tr(_KINDS[self.name.kind])

    @property
    def title(self) -> str:
        return f"{one_line(self.name.text)} {glyphs().dot} {self.kind}"

    @property
    def write(self) -> Write | None:
        """What the stage writes to this register or field."""
        writes = stage_writes(self._stages, self._index, self._context)
        return next((write for write in writes if write.after.name == self.name.text), None)

    @property
    def setter(self) -> int | None:
        """The earlier stage that gave this register or field its value."""
        return find_setter(self._stages, self._index, self.name.text)

    @property
    def tested(self) -> RegisterValue | None:
        """The value of this register or field in the match; for a set, the value that is looked up in it."""
        text = self.name.text
        clauses = match_clauses(self._stage, self._context, self._facts.held.get(self._index, {}))
        values = (
            value for clause in clauses for value in clause.values if text in (value.name, clause.named_set)
        )
        return next(values, None)

    def lines(self, width: int) -> list[Line]:
        """Return the facts in ``width`` cells."""
        match self.name.kind:
            case "set" | "group":
                return folded(self._set_lines(), width)
            case "port":
                return folded(text_lines(self._port_text()), width)
            case "action":
                return listed_rows(self._action_entries(), width)
        return listed_rows(self._value_entries(), width)

    def _set_lines(self) -> list[Line]:
        named = self._facts.sets.get(self.name.text)
        if named is None:
            return text_lines(tr("Its members were not read for this trace."), tone="dim")
        tested = self.tested
        (_, (title, _)), *others = set_lines(named, tested.value if tested else "")
        return [[(title.removeprefix(": "), "strong")], *others]

    def _port_text(self) -> str:
        port = self.name.text
        if port.startswith("_MC_"):
            return tr("A multicast group: each of its ports gets a copy of the packet.")
        owner = self._facts.names.port(port)
        if owner is None:
            return tr("A port of {datapath}. Its owner is unknown.", datapath=self._stage.datapath)
        if owner.kind == "RouterPort":
            return tr("One end of the link between a switch and a router: {ends}.", ends=owner.detail)
        if owner.kind == "GatewayPort":
            return tr("Router port {port} on its gateway node.", port=owner.name)
        return tr("The port of {owner}.", owner=describe_object(owner))

    def _action_entries(self) -> Iterator[CardEntry]:
        if meaning := meaning_of("actions", self.name.text):
            yield CardEntry(tr("Meaning"), text_lines(meaning.meaning))
        uses = (
            action.text
            for action in self._stage.actions
            if any(span.name == self.name for span in find_names(action.source))
        )
        yield CardEntry(tr("Here"), text_lines(*uses))

    def _value_entries(self) -> Iterator[CardEntry]:
        text = self.name.text
        write = self.write
        read = self.tested or register_value(text, value_before(self._stage, text), self._context.for_reads())
        value = write.after if write else read
        whole = meaning_of("fields", text.partition("[")[0])
        yield CardEntry(
            tr("Meaning"), text_lines(value.meaning or (whole.meaning if whole else tr("unknown")))
        )
        parts = change_parts(write, self._facts.names) if write else [value_pieces(read, self._facts.names)]
        yield CardEntry(tr("Here"), [[piece for part in parts for piece in (*part, (" ", ""))]])
        if write:
            yield self.readers(write)
        elif (setter := self.setter) is not None:
            yield CardEntry(tr("Set by"), text_lines(stage_label(self._stages[setter])))
        if use := self._facts.register_use(self._stage, text):
            label = tr_in("register", "Tables")
            for template, tables in (
                (N_("set in {tables}"), use.set_by),
                (N_("read in {tables}"), use.read_by),
            ):
                if tables:
                    yield CardEntry(
                        label, list_parts(tr(template, tables=table_labels(tables))), is_sentence=True
                    )
                    label = ""

    def readers(self, write: Write, *, with_others: bool = False) -> CardEntry:
        """Return the stage that reads a write next. ``with_others`` adds the tables that would, if none does."""
        if write.reader is not None:
            return CardEntry(
                tr("Read by"), text_lines(reader_label(write.after.name, self._stages[write.reader]))
            )
        others = other_readers(self._stages, self._index, [write], self._facts) if with_others else ()
        parts = [
            part for text in (tr("No flow on this path reads it."), *others) for part in list_parts(text)
        ]
        return CardEntry(tr("Read by"), parts, is_sentence=True)
