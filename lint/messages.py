"""Find every translatable text of a package in its source.

Babel's own extractor works on tokens, and misses a call that is an argument of another.
"""

import ast
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from ko_tui.texts import catalog
from ko_tui.texts.i18n import ENGLISH, translate
from ko_tui.texts.interruptions import INTERRUPTIONS
from ko_tui.util.templates import placeholders


class Message(NamedTuple):
    """An English template. ``context`` is its key in the catalog or its context in ``tr_in``, and otherwise empty."""

    template: str
    context: str = ""


@dataclass
class Extraction:
    """The texts of a package, and a message for each call that can never be translated or filled in."""

    messages: set[Message] = field(default_factory=set)
    mistakes: list[str] = field(default_factory=list)


def extract(package: Path) -> Extraction:
    """Return the texts of the modules of a package, and those of its folder ``texts``."""
    extraction = Extraction()
    for path in sorted(package.rglob("*.py")):
        module = path.relative_to(package.parent).as_posix()
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Call):
                extraction.messages.update(_messages_of(node))
                extraction.mistakes += [f"{module}:{node.lineno}: {text}" for text in _mistakes(node)]
            elif isinstance(node, ast.ClassDef):
                extraction.messages.update(Message(text) for text in _help_of(node))
    for path in (package / "texts").rglob("*.toml"):
        file = path.relative_to(package / "texts").with_suffix("").as_posix()
        extraction.messages.update(Message(text, key) for key, text in catalog.texts_by_key(file).items())
    templates = "".join(message.template for message in extraction.messages)
    extraction.messages.update(Message(text) for name, text in INTERRUPTIONS.items() if name in templates)
    return extraction


def _messages_of(call: ast.Call) -> list[Message]:
    if isinstance(call.func, ast.Name) and call.func.id == "tr_in":
        context, word = map(ast.literal_eval, call.args)
        return [Message(word, context)]
    return [Message(text) for text in _literals_of(call)]


def _templates(call: ast.Call) -> list[ast.expr]:
    """Return the arguments of a call that are templates."""
    match call.func:
        case ast.Name(id="tr" | "N_" | "option" | "argument"):
            return call.args[:1]
        case ast.Name(id="plural"):
            return [*call.args[1:3], *(keyword.value for keyword in call.keywords if keyword.arg == "none")]
    return []


def _alternatives(expression: ast.expr) -> Iterator[ast.expr]:
    """Yield each value that ``a if x else b`` or ``a or b`` can have."""
    match expression:
        case ast.IfExp(body=first, orelse=second):
            yield from _alternatives(first)
            yield from _alternatives(second)
        case ast.BoolOp(values=values):
            for value in values:
                yield from _alternatives(value)
        case _:
            yield expression


def _literals_of(call: ast.Call) -> Iterator[str]:
    for template in _templates(call):
        for value in _alternatives(template):
            if isinstance(value, ast.Constant) and isinstance(value.value, str) and value.value:
                yield value.value


def _help_of(definition: ast.ClassDef) -> Iterator[str]:
    """Yield the docstring of a command, which is its help, on one line."""
    is_command = any(
        ast.unparse(base).partition("[")[0].endswith(("Query", "Action")) for base in definition.bases
    )
    if is_command and (docstring := ast.get_docstring(definition)):
        yield " ".join(docstring.split())


def _mistakes(call: ast.Call) -> Iterator[str]:
    for template in _templates(call):
        if any(isinstance(value, ast.JoinedStr) for value in _alternatives(template)):
            yield "An f-string cannot be translated. Write tr('No node {node}.', node=name)."
    given = {keyword.arg for keyword in call.keywords}
    if given and None not in given and ast.unparse(call.func) in ("tr", "plural"):
        given |= {"count"} if ast.unparse(call.func) == "plural" else set()
        for text in _literals_of(call):
            missing = placeholders(translate(text, ENGLISH)) - given
            yield from (f"No value for {{{name}}}." for name in sorted(missing))
    match call:
        case ast.Call(func=ast.Name(id="text_for"), args=[ast.Constant(value=str(key)), *_]):
            if not catalog.has_text(key) and not catalog.has_text(f"{key}.many"):
                yield f"The key {key} has no text."
