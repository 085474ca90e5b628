"""Parse actions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import cast

from ko_tui.i18n import tr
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
from ko_tui.ovn.language.arguments import ANY, ActionError, ArgumentReader, number
from ko_tui.ovn.versions import DEFAULT, OvnVersion

MAX_DEPTH = 31
"""OVN refuses actions nested deeper than this."""
_LENGTHS = {"25.03": 30, "26.03": 34, "26.09": 35}
"""Release -> tables of the ingress pipeline; others have 29."""


def parse(
    text: str,
    *,
    version: OvnVersion = DEFAULT,
    pipeline: Pipeline = "ingress",
    table: int = 0,
    strict: bool = True,
) -> list[Action]:
    """Parse the actions of a logical flow in ``table`` of ``pipeline``.

    Strict: raises ``ActionError``, nothing else. Not strict: never raises; actions of every release are parsed, and
    what cannot be parsed becomes an ``UnknownAction``.
    """
    reader = ActionReader(text, symbols.table(version))
    reader.forms = forms(version) if strict else ALL_FORMS
    reader.strict = strict
    reader.place = pipeline, table
    length = _LENGTHS.get(version, 29)
    reader.lengths = {"ingress": length, "egress": 16 if version >= "26.03" else length}
    return list(reader.actions())


class ActionReader(ArgumentReader):
    """The grammar of action lists: ``[field =] name[(arguments)];``, ``name { actions };`` and assignments."""

    forms: Mapping[str, Form]
    strict: bool
    place: tuple[Pipeline, int]
    lengths: Mapping[Pipeline, int]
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
        assigns = self.kinds[self.at + 1] in ("=", "<->", "[")
        action = self._assignment() if assigns else self._call()
        self.expect(";")
        return action

    def _lenient_statement(self, closing: str) -> Action:
        """Parse one action; one that cannot be parsed is kept as text."""
        start = self.at
        depth = self.depth
        scope = self.scope
        try:
            return self.statement()
        except ActionError as error:
            self.at = start
            self.depth = depth
            self.scope = scope
            open_braces = 0
            while (kind := self.kinds[self.at]) != lexer.END:
                if kind == "}" and not open_braces and closing == "}":
                    break
                open_braces += (kind == "{") - (kind == "}")
                self.at += 1
                if kind == ";" and open_braces <= 0:
                    break
            end = self.ends[self.at - (self.kinds[self.at] != lexer.END)]
            return UnknownAction(self.text[self.starts[start] : end].strip(), error.message, error.offset)

    def _call(self) -> Action:
        start = self.at
        name = cast(str, self.values[start])
        self.at += 1
        if self.accept("--"):
            name += "--"
        form = self.forms.get(name)
        if form is None or form.results is not None:
            self.fail(tr("{name} is not an action of this OVN version", name=name), start)
        if name == "next":
            return self._next(form)
        if name == "drop":
            before = self.kinds[start - 1 : start]
            after = self.kinds[self.at + 1 : self.at + 2]
            if before not in ([], ["{"]) or after not in ([], [lexer.END], ["}"]):
                self.fail(tr("drop; stands alone: nothing can come before or after it"), start)
        if form.has_block and self.kinds[self.at] == "{":
            return ActionCall(name, actions=self._block(name))
        if form.is_word and not (form.kinds and self.kinds[self.at] == "("):
            return ActionCall(name)
        self.expect("(" if form.kinds or not form.has_block else "{")
        return ActionCall(name, form.read(self))

    def _block(self, name: str) -> tuple[Action, ...]:
        """Parse ``{ actions }``."""
        if self.depth >= MAX_DEPTH:
            self.fail(tr("actions are nested deeper than {limit}", limit=MAX_DEPTH))
        self.at += 1
        outer = self.scope
        self.depth += 1
        self.scope = {"ct_commit": "ct_commit", "clone": "anywhere"}.get(name, outer)
        actions = self.actions("}")
        self.expect("}")
        self.depth -= 1
        self.scope = outer
        return () if name == "ct_commit" and actions == (DROP,) else actions

    def _next(self, form: Form) -> Next:
        """Parse what follows ``next``: nothing, ``(table)`` or ``(pipeline=..., table=...)``."""
        start = self.at - 1
        action = Next()
        if self.accept("("):
            if self.kinds[self.at] == lexer.INTEGER:
                action = Next(None, number(0, 255)(self))
                self.expect(")")
            elif self.kinds[self.at] == ")":
                self.unexpected(tr("a table or a pipeline"))
            else:
                action = Next(**form.read(self))
        pipeline, table = action.target(*self.place)
        if self.strict and table >= self.lengths[pipeline]:
            self.fail(tr("next cannot go beyond table {last}", last=self.lengths[pipeline] - 1), start)
        return action

    def _assignment(self) -> Action:
        start = self.at
        symbol, field, width = self.operand(ANY, write=True)
        if self.accept("<->"):
            return Exchange(field, self.operand((width,), write=True)[1])
        self.expect("=")
        at = self.at
        if self.kinds[at] == lexer.ID:
            name = cast(str, self.values[at])
            form = self.forms.get(name)
            if form is None or form.results is None or self.kinds[at + 1] != "(":
                return Assign(field, self.operand((width,))[1])
            if width not in form.results:
                self.fail(tr("the result of {name} does not fit into {field}", name=name, field=field), start)
            self.at += 2
            return ResultCall(name, form.read(self), field=field)
        value = self.constant()
        if isinstance(value, match.AddressSet | match.PortGroup):
            self.fail(tr("a set cannot be assigned"), at)
        self.check_type(symbol, (value,), at)
        return Assign(field, value)
