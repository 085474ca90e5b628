"""Parse OVN's action language into the tree of ``actions``. Source: ovn-sb(5)."""

from collections.abc import Mapping
from typing import cast

from ko_tui.ovn.language import lexer, match, symbols
from ko_tui.ovn.language.action_forms import ALL_FORMS, Form, forms
from ko_tui.ovn.language.actions import (
    DROP,
    Action,
    ActionCall,
    Assign,
    Exchange,
    Next,
    Pipeline,
    ResultCall,
    UnknownAction,
)
from ko_tui.ovn.language.arguments import ANY_WIDTH, ActionError, ArgumentReader, number_parser
from ko_tui.ovn.layout.openflow_tables import pipeline_lengths
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr

MAX_DEPTH = 31
"""OVN refuses actions nested deeper than this."""


def parse(
    text: str,
    *,
    version: OvnVersion = DEFAULT,
    pipeline: Pipeline = "ingress",
    table: int = 0,
    strict: bool = True,
) -> list[Action]:
    """Parse the actions of a logical flow in ``table`` of ``pipeline``.

    If ``strict``, raises ActionError and nothing else. Otherwise never raises: the actions of every release are
    accepted, and text that cannot be parsed becomes an ``UnknownAction``.
    """
    reader = ActionReader(text, symbols.table(version))
    reader.forms = forms(version) if strict else ALL_FORMS
    reader.strict = strict
    reader.position = pipeline, table
    reader.table_counts = pipeline_lengths(version)
    return list(reader.actions())


class ActionReader(ArgumentReader):
    """The grammar of action lists: ``[field =] name[(arguments)];``, ``name { actions };`` and assignments."""

    forms: Mapping[str, Form]
    strict: bool
    position: tuple[Pipeline, int]  # the pipeline and table of the flow
    table_counts: Mapping[Pipeline, int]
    depth = 0

    def actions(self, closing: str = lexer.END) -> tuple[Action, ...]:
        """Parse all actions up to ``closing``. No action at all means the same as ``drop;``."""
        actions: list[Action] = []
        while self.kinds[self.at] not in (closing, lexer.END):
            actions.append(self.statement() if self.strict else self._lenient_statement(closing))
        return tuple(actions) or (DROP,)

    def statement(self) -> Action:
        """Parse one action with its semicolon."""
        if self.kinds[self.at] != lexer.ID:
            self.unexpected(tr("an action"))
        is_assignment = self.kinds[self.at + 1] in ("=", "<->", "[")
        action = self._assignment() if is_assignment else self._call()
        self.expect(";")
        return action

    def _lenient_statement(self, closing: str) -> Action:
        """Parse one action, or return its text as an ``UnknownAction`` if it is invalid."""
        start = self.at
        depth = self.depth
        scope = self.scope
        try:
            return self.statement()
        except ActionError as error:
            self.at = start
            self.depth = depth
            self.scope = scope
            self._skip_statement(closing)
            last = self.at if self.kinds[self.at] == lexer.END else self.at - 1
            end = self.ends[last]
            return UnknownAction(self.text[self.starts[start] : end].strip(), error.message, error.offset)

    def _skip_statement(self, closing: str) -> None:
        """Advance past the next semicolon outside braces, or to the end of the enclosing block."""
        open_braces = 0
        while (kind := self.kinds[self.at]) != lexer.END:
            if kind == "}" and not open_braces and closing == "}":
                break
            open_braces += (kind == "{") - (kind == "}")
            self.at += 1
            if kind == ";" and open_braces <= 0:
                break

    def _call(self) -> Action:
        """Parse an action without a result."""
        start = self.at
        name = cast(str, self.values[start])
        self.at += 1
        if self.accept("--"):
            name += "--"
        form = self.forms.get(name)
        if form is None or form.result_widths is not None:
            self.fail(tr("{name} is not an action of this OVN version", name=name), start)
        if name == "next":
            return self._next(form)
        if name == "drop":
            self._check_drop_is_alone(start)
        return self._call_body(name, form)

    def _call_body(self, name: str, form: Form) -> ActionCall:
        """Parse what follows the name of an action: a block, arguments or nothing."""
        kind = self.kinds[self.at]
        if form.has_block and kind == "{":
            return ActionCall(name, actions=self._block(name))
        if form.can_stand_alone and not (form.parsers and kind == "("):
            return ActionCall(name)
        self.expect("(" if form.parsers or not form.has_block else "{")
        return ActionCall(name, form.parse_arguments(self))

    def _check_drop_is_alone(self, start: int) -> None:
        """Refuse the ``drop`` at token ``start`` unless it is the only action of its list."""
        before = self.kinds[start - 1 : start]
        after_semicolon = self.kinds[self.at + 1 : self.at + 2]
        if before not in ([], ["{"]) or after_semicolon not in ([], [lexer.END], ["}"]):
            self.fail(tr("drop; must be the only action"), start)

    def _block(self, name: str) -> tuple[Action, ...]:
        """Parse ``{ actions }``."""
        if self.depth >= MAX_DEPTH:
            self.fail(tr("actions are nested deeper than {limit}", limit=MAX_DEPTH))
        self.at += 1
        outer_scope = self.scope
        self.depth += 1
        self.scope = {"ct_commit": "ct_commit", "clone": "anywhere"}.get(name, outer_scope)
        actions = self.actions("}")
        self.expect("}")
        self.depth -= 1
        self.scope = outer_scope
        return () if name == "ct_commit" and actions == (DROP,) else actions

    def _next(self, form: Form) -> Next:
        """Parse what follows ``next``: nothing, ``(table)`` or ``(pipeline=..., table=...)``."""
        start = self.at - 1
        action = Next()
        if self.accept("("):
            if self.kinds[self.at] == lexer.INTEGER:
                action = Next(None, number_parser(0, 255)(self))
                self.expect(")")
            elif self.kinds[self.at] == ")":
                self.unexpected(tr("a table or a pipeline"))
            else:
                action = Next(**form.parse_arguments(self))
        pipeline, table = action.target(*self.position)
        if self.strict and table >= self.table_counts[pipeline]:
            self.fail(tr("next cannot go beyond table {last}", last=self.table_counts[pipeline] - 1), start)
        return action

    def _assignment(self) -> Action:
        """Parse ``field = value``, ``field = name(arguments)`` or ``field <-> field``."""
        start = self.at
        symbol, field, width = self.operand(ANY_WIDTH, write=True)
        if self.accept("<->"):
            return Exchange(field, self.operand((width,), write=True)[1])
        self.expect("=")
        at = self.at
        if self.kinds[at] == lexer.ID:
            name = cast(str, self.values[at])
            form = self.forms.get(name)
            if form is None or form.result_widths is None or self.kinds[at + 1] != "(":
                return Assign(field, self.operand((width,))[1])
            if width not in form.result_widths:
                self.fail(tr("the result of {name} does not fit into {field}", name=name, field=field), start)
            self.at += 2
            return ResultCall(name, form.parse_arguments(self), field=field)
        value = self.constant()
        if isinstance(value, match.AddressSet | match.PortGroup):
            self.fail(tr("a set cannot be assigned"), at)
        self.check_type(symbol, (value,), at)
        return Assign(field, value)
