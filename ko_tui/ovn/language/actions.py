"""OVN's action language: text to a tree of actions and back. Source: ovn-sb(5).

``parse(text)`` gives a list of actions or raises ``ActionError``; ``parse(text, strict=False)`` never raises and
keeps what it cannot parse as ``UnknownAction``. ``to_text`` writes OVN's own spelling.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Any, Literal, cast

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.i18n import tr
from ko_tui.ovn.language import lexer, match, symbols
from ko_tui.ovn.language.symbols import Symbol
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

ANY = range(129)
"""The widths that fields can have."""


class ActionError(lexer.LanguageError):
    """Actions that OVN would refuse: ``message`` says why, ``offset`` (characters) where."""


class ArgumentReader(match.TokenReader):
    """A place in the tokens of an action list. ``scope`` decides which fields can be assigned there."""

    error = ActionError
    scope = "anywhere"

    def operand(self, widths: Container[int], *, write: bool = False) -> tuple[Symbol, match.FieldRef, int]:
        """Parse a field of one of these widths, 0 for a string; return its symbol, the reference and its width."""
        start = self.at
        symbol, field, width = operand = self.field()
        if symbol.kind == "predicate":
            self.fail(tr("{field} is a predicate, not a field", field=field), start)
        if width not in widths:
            self.fail(
                tr(
                    "{field} {note}: it does not fit here",
                    field=field,
                    note=f"has {width} bits" if width else "is a string",
                ),
                start,
            )
        if write and symbol.scope not in (self.scope, "any"):
            self.fail(tr("{field} cannot be assigned here", field=field), start)
        return operand


Kind = Callable[[ArgumentReader], Any]


# -- The values of arguments that are more than a constant --


class Ports(Struct, frozen=True):
    """A port, or with ``last`` a range."""

    first: int
    last: int | None = None

    def __str__(self) -> str:
        return str(self.first) if self.last is None else f"{self.first}-{self.last}"


class Endpoint(Struct, frozen=True):
    """An address and, when it matters, a port. ``logical_port`` is ct_lb_mark_local's name of the backend's port."""

    address: match.Constant
    port: int | None = None
    logical_port: str | None = None

    def __str__(self) -> str:
        text = str(self.address)
        if self.port is not None:
            text = f"[{text}]:{self.port}" if self.address.format is lexer.IPV6 else f"{text}:{self.port}"
        return text if self.logical_port is None else f"{lexer.quote(self.logical_port)}:{text}"


class Members(Struct, frozen=True):
    """The choices of ``select``, as pairs of id and weight."""

    weights: tuple[tuple[int, int], ...]
    hash_fields: str | None = None

    def __str__(self) -> str:
        listed = ", ".join(f"{member}={weight}" for member, weight in self.weights)
        if self.hash_fields is None:
            return listed
        return f"values=({listed}); hash_fields={lexer.quote(self.hash_fields)}"


# -- The kinds of arguments: how each is parsed --


def kind_of(text: str) -> Kind:
    """Return the parser of a kind.

    It is a name (``text``), or ``0|32`` for a field of this many bits, ``0..255`` for a number, ``tcp|udp`` for a word
    and ``"tcp|udp"`` for a quoted one.
    """
    if text in _KINDS:
        return _KINDS[text]
    if ".." in text:
        first, _, last = text.partition("..")
        return number(int(first), int(last))
    if text[0].isdigit():
        return field(widths(text))
    return word(*text.strip('"').split("|"), kind=lexer.STRING if text[0] == '"' else lexer.ID)


def widths(text: str) -> Container[int]:
    """Return the widths of ``0|32`` or ``16..128``."""
    first, dots, last = text.partition("..")
    return range(int(first), int(last) + 1) if dots else {int(width) for width in text.split("|")}


def number(lowest: int, highest: int) -> Kind:
    """Return the parser of a decimal number."""

    def parse(reader: ArgumentReader) -> int:
        token = reader.values[reader.at]
        if (
            not isinstance(token, lexer.Number)
            or token.format is not lexer.DECIMAL
            or token.mask is not None
            or not lowest <= token.value <= highest
        ):
            reader.unexpected(tr("a number from {lowest} to {highest}", lowest=lowest, highest=highest))
        reader.at += 1
        return token.value

    return parse


_port = number(0, 65535)


def field(widths: Container[int], *, write: bool = False) -> Kind:
    """Return the parser of a field of one of these widths."""
    return lambda reader: reader.operand(widths, write=write)[1]


def word(*choices: str, kind: str = lexer.ID) -> Kind:
    """Return the parser of one of ``choices``; ``kind`` is ``STRING`` for a quoted one, without choices any."""

    def parse(reader: ArgumentReader) -> str | match.StringConstant:
        value = cast(str, reader.values[reader.at])
        if reader.kinds[reader.at] != kind or (choices and value not in choices):
            reader.unexpected(" or ".join(choices) or tr("a string in quotes"))
        reader.at += 1
        return match.StringConstant(value) if kind == lexer.STRING else value

    return parse


text = word(kind=lexer.STRING)


def texts(reader: ArgumentReader) -> tuple[match.StringConstant, ...]:
    """Parse strings up to anything else."""
    found = []
    while reader.kinds[reader.at] == lexer.STRING:
        found.append(text(reader))
        reader.accept(",")
    return tuple(found)


def flag(reader: ArgumentReader) -> bool:
    """Return True: the argument is its name alone."""
    return True


def numbers(reader: ArgumentReader) -> match.Value | match.ConstantSet:
    """Parse a number or an address, or several in braces."""
    at = reader.at
    value = reader.constants()
    for each in value.values if isinstance(value, match.ConstantSet) else (value,):
        if not isinstance(each, match.Constant):
            reader.fail(tr("{each} is not a number or an address", each=each), at)
    return value


def address(reader: ArgumentReader, families: Sequence[str] = (lexer.IPV4, lexer.IPV6)) -> match.Constant:
    """Parse an IPv4 or IPv6 address."""
    token = reader.values[reader.at]
    if not isinstance(token, lexer.Number) or token.format not in families or token.mask is not None:
        reader.unexpected(tr("an IP address") if len(families) > 1 else "an IPv4 address")
    return cast(match.Constant, reader.constant())


def ports(reader: ArgumentReader) -> Ports:
    """Parse ``80`` or ``80-90``."""
    first = number(1, 65535)(reader)
    return Ports(first, number(first + 1, 65535)(reader) if reader.accept("-") else None)


def backends(reader: ArgumentReader) -> tuple[Endpoint, ...]:
    """Parse ``10.0.0.1:80,[fd00::1]:80`` up to anything else."""
    found = []
    while reader.kinds[reader.at] in (lexer.STRING, lexer.INTEGER, "["):
        logical_port = None
        if reader.kinds[reader.at] == lexer.STRING:
            logical_port = text(reader).value
            reader.expect(":")
        bracketed = reader.accept("[")
        host = address(reader)
        if bracketed:
            reader.expect("]")
        port = _port(reader) if reader.accept(":") else 0
        found.append(Endpoint(host, port or None, logical_port))
        reader.accept(",")
    return tuple(found)


def members(reader: ArgumentReader) -> Members:
    """Parse ``1=10, 2=20``, where a weight of 100 can be left out."""
    weights = []
    while reader.kinds[reader.at] == lexer.INTEGER:
        member = _port(reader)
        weights.append((member, number(1, 65535)(reader) if reader.accept("=") else 100))
        reader.accept(",")
    if len(weights) < 2:
        reader.unexpected(tr("a second member"))
    return Members(tuple(weights))


def hashed_members(reader: ArgumentReader) -> Members:
    """Parse the same, or ``values=(1=10, 2=20); hash_fields="..."``."""
    if not reader.accept_id("values"):
        return members(reader)
    reader.expect("=")
    reader.expect("(")
    weights = members(reader).weights
    reader.expect(")")
    reader.expect(";")
    word("hash_fields")(reader)
    reader.expect("=")
    return Members(weights, text(reader).value)


def point(reader: ArgumentReader) -> match.Value | match.ConstantSet | match.FieldRef:
    """Parse a sample's observation point: a constant, or a field that holds it."""
    return reader.operand((32,))[1] if reader.kinds[reader.at] == lexer.ID else reader.constants()


_KINDS: dict[str, Kind] = {
    "field": field(ANY),
    "target": field(ANY, write=True),
    "constants": ArgumentReader.constants,
    "numbers": numbers,
    "text": text,
    "texts": texts,
    "flag": flag,
    "address": address,
    "ipv4": partial(address, families=(lexer.IPV4,)),
    "ports": ports,
    "backends": backends,
    "members": members,
    "hashed_members": hashed_members,
    "point": point,
}


# -- How each action is written, and since which release: ``actions.toml`` has the table --


_ROW = regex(r"(?:(\S+) = )?([\w. -]+?)(\(.*\))?( {}\??)?")
_ARGUMENT = regex(r"(\w[\w ]*?)(:| ?= ?)([^?,;)]+)(\??)(\w*)([,;] ?)?")


class Form(Struct, frozen=True):
    """How an action is written."""

    kinds: dict[str, Kind]
    """The arguments by name."""
    optional: dict[str, Any]
    """Those that can be left out, with the value that they have then; None for no value."""
    results: Container[int] | None
    """The widths of the field that gets the result; None for an action without one."""
    has_block: bool
    is_word: bool
    """The name can stand alone."""
    equals: str
    """What stands between the name and the value of an argument; empty when names are not written."""
    joint: str

    def read(self, reader: ArgumentReader) -> dict[str, Any]:
        """Parse the arguments behind the opening bracket, and the closing one."""
        arguments: dict[str, Any] = {}
        if not self.equals:
            for name, kind in self.kinds.items():
                if arguments and not reader.accept(","):
                    break
                arguments[name] = kind(reader)
            reader.expect(")")
        else:
            while not reader.accept(")"):
                name = str(reader.values[reader.at])
                if reader.kinds[reader.at] != lexer.ID or name not in self.kinds:
                    reader.unexpected(tr("the name of an argument"))
                reader.at += 1
                if self.kinds[name] is not flag:
                    reader.expect("=")
                arguments[name] = self.kinds[name](reader)
                if not reader.accept(","):
                    reader.accept(";")
        if absent := self.kinds.keys() - self.optional.keys() - arguments.keys():
            reader.at -= 1
            reader.unexpected(min(absent))
        if any(value is not None for value in self.optional.values()):
            whole = {name: arguments.get(name, self.optional.get(name)) for name in self.kinds}
            arguments = {name: value for name, value in whole.items() if value is not None}
        return arguments

    def write(self, arguments: Mapping[str, Any]) -> str:
        """Return the arguments as they stand behind the action's name."""
        if self.is_word and not arguments:
            return ""
        parts = []
        for name, value in arguments.items():
            if isinstance(value, tuple):
                value = ("," if self.joint == "; " else self.joint).join(map(str, value))
            label = f"{name}{self.equals}" if self.equals else ""
            parts.append(name if value is True else f"{label}{value}")
        return f"({self.joint.join(parts)})"


@cache
def forms(version: OvnVersion) -> Mapping[str, Form]:
    """Return the actions of a release by name."""
    known: dict[str, Form] = {}
    rows = load_toml(Path(__file__).with_name("actions.toml"))
    for release in KNOWN[: KNOWN.index(version) + 1]:
        for row in rows.get(release, "").splitlines():
            names, form = _form(row)
            known |= dict.fromkeys(names, form)
    return known


def _form(row: str) -> tuple[list[str], Form]:
    found = _ROW.fullmatch(row)
    assert found is not None, row
    results, names, brackets, block = found.groups()
    terms = _ARGUMENT.findall(brackets or "")
    arguments = [(key, *more) for keys, *more in terms for key in keys.split()]
    optional = {
        key: int(value) if value.isdigit() else value or None
        for key, _, _, mark, value, _ in arguments
        if mark
    }
    is_word = not results and block != " {}" and (not brackets or 0 < len(arguments) == len(optional))
    return names.split(), Form(
        {key: kind_of(kind) for key, _, kind, *_ in arguments},
        optional,
        widths(results) if results else None,
        bool(block),
        is_word,
        arguments[0][1].strip(":") if arguments else "",
        arguments[0][5] or ", " if arguments else "",
    )


LATEST = {**forms(KNOWN[-1]), "ct_commit": forms("22.03")["ct_commit"]}
"""The actions of all releases, each with all arguments that it ever had."""


# -- The tree of actions: immutable, comparable --


Pipeline = Literal["ingress", "egress"]


class Call(Struct, frozen=True):
    """``name[(arguments)];`` or ``name { actions };``.

    ``arguments`` have the names of ``actions.toml``; those that were left out are missing.
    """

    name: str
    arguments: Mapping[str, Any] = {}
    actions: tuple[Action, ...] = ()

    def __str__(self) -> str:
        if self.actions:
            return f"{self.name} {{ {to_text(self.actions)} }};"
        return f"{self.name}{LATEST[self.name].write(self.arguments)};"


class AssigningCall(Call, frozen=True, kw_only=True):
    """``field = name(arguments);``: a look-up whose answer goes to the field."""

    field: match.FieldRef

    def __str__(self) -> str:
        return f"{self.field} = {super().__str__()}"


class Next(Struct, frozen=True):
    """``next``: on to another logical table. None: this pipeline, and the table after this one."""

    pipeline: Pipeline | None = None
    table: int | None = None

    def __str__(self) -> str:
        if self.pipeline is None:
            return "next;" if self.table is None else f"next({self.table});"
        table = "" if self.table is None else f", table={self.table}"
        return f"next(pipeline={self.pipeline}{table});"

    def target(self, pipeline: Pipeline, table: int) -> tuple[Pipeline, int]:
        """Return pipeline and table number it leads to from ``table`` of ``pipeline``."""
        return self.pipeline or pipeline, table + 1 if self.table is None else self.table


class Assign(Struct, frozen=True):
    """``field = value;``: the value is a constant or another field."""

    field: match.FieldRef
    value: match.Value | match.FieldRef

    def __str__(self) -> str:
        return f"{self.field} = {self.value};"


class Exchange(Struct, frozen=True):
    """``left <-> right;``: each field gets the other's value."""

    left: match.FieldRef
    right: match.FieldRef

    def __str__(self) -> str:
        return f"{self.left} <-> {self.right};"


class UnknownAction(Struct, frozen=True):
    """What could not be parsed, as it was written; ``message`` says why, ``offset`` where."""

    text: str
    message: str = ""
    offset: int = 0

    def __str__(self) -> str:
        return self.text


Action = Call | Next | Assign | Exchange | UnknownAction
DROP = Call("drop")


def to_text(actions: Iterable[Action]) -> str:
    """Return the actions as one text; ``drop;`` when there are none."""
    return " ".join(map(str, actions)) or "drop;"


def walk(actions: Iterable[Action]) -> Iterator[Action]:
    """Yield every action, nested ones after the one that holds them."""
    for action in actions:
        yield action
        if isinstance(action, Call):
            yield from walk(action.actions)


# -- Actions as ovn-trace prints them --


def zoned(before: Callable[[str], bool]) -> tuple[str, ...]:
    """Return the actions that a release prints with their conntrack zone, also when that is the default one.

    ``before`` tells whether the release is older than another (lib/actions.c).
    """
    if before("24.03"):
        return ()
    if not before("24.09.1") or (not before("24.03.4") and before("24.09")):
        return "ct_commit_nat", "ct_next"
    return ("ct_commit_nat",)


def printed(actions: Iterable[Action], pipeline: Pipeline, table: int, written: tuple[str, ...] = ()) -> str:
    """Return ``actions`` of a flow in ``table`` of ``pipeline`` as OVN prints them; ``written`` is of :func:`zoned`."""
    return to_text(_printed(action, pipeline, table, written) for action in actions)


def _printed(action: Action, pipeline: Pipeline, table: int, written: tuple[str, ...]) -> Action:
    if isinstance(action, Next):
        to_pipeline, to_table = action.target(pipeline, table)
        if to_pipeline != pipeline:
            return Next(to_pipeline, to_table)
        return Next() if to_table == table + 1 else Next(None, to_table)
    if not isinstance(action, Call):
        return action
    if action.name in written and not action.arguments:
        return Call(action.name, {"zone": "dnat"})
    if action.actions:
        return replace(
            action, actions=tuple(_printed(each, pipeline, table, written) for each in action.actions)
        )
    return action


# -- Parsing --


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
    reader.forms = forms(version) if strict else LATEST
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
            return Call(name, actions=self._block(name))
        if form.is_word and not (form.kinds and self.kinds[self.at] == "("):
            return Call(name)
        self.expect("(" if form.kinds or not form.has_block else "{")
        return Call(name, form.read(self))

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
            return AssigningCall(name, form.read(self), field=field)
        value = self.constant()
        if isinstance(value, match.AddressSet | match.PortGroup):
            self.fail(tr("a set cannot be assigned"), at)
        self.check_type(symbol, (value,), at)
        return Assign(field, value)
