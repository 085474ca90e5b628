"""Every text that the code shows to a person, read from its source, for the test that looks for missing translations.

Texts are the first arguments of ``tr``, ``Phrase`` and errors, and those of the other calls in ``CALLS``. A text
there is a literal, or something that was made by one of these calls before: an f-string, or a variable with a plain
string in it, would never be translated, and is reported as a mistake.
"""

from __future__ import annotations

import ast
import gc
import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cache
from itertools import chain
from pathlib import Path
from string import Formatter

from ko_tui.texts import template_of

ROOT = Path(__file__).parent.parent / "ko_tui"
_WORD = re.compile(r"[A-Za-z]{2}")

# Whose arguments are shown, by position or name.
CALLS: dict[str, tuple[int | str, ...]] = {
    "tr": (0,),
    "Phrase": (0,),
    "plural": (1, 2, "none"),
    "tell": (0,),
    "Command": (2, 3, "summary", "label"),
    "Place": (2, 3),
    "Column": (0,),
    "Field": (1, "hint"),
    "FieldSpec": (1, 2),
    "Setting": (1, 2),
    "Choice": (0, 1),
    "LineTable": ("empty", "otherwise"),
    "FlowTable": ("empty", "otherwise"),
    "LiveTable": ("empty",),
    "Reason": (0, 2),
    "because": (0, 2),
    "_chosen": (1,),
    "Finding": (0, 1, 2),
    "Operation": (1, "summary", "hint"),
    "TextScreen": (1,),
    "Refused": (0,),
    "writable": (1,),
    "unread": (0,),
    "Report": (0,),
    "Proposal": (2,),
    "on_text": (0,),
    "on_note": (0,),
    "FieldError": (1, 2),
    "ask": ("label",),
}
SCREENS = frozenset({"tell", "ask", "Place"})  # something else in the backend
ERROR: tuple[int | str, ...] = (0, 1, "title", "what", "next_step")
MAKERS = frozenset({"tr", "Phrase", "plural"})  # they take the values of their templates


@dataclass
class Shown:
    """``texts``: template -> where it stands first. ``mistakes``: what could never be translated, and where.
    ``constants``: all strings in the code. ``errors``: the names of the classes of errors.
    ``behind``: the strings of backend/ and ovn/, without docstrings."""

    texts: dict[str, str] = field(default_factory=dict)
    mistakes: list[str] = field(default_factory=list)
    constants: set[str] = field(default_factory=set)
    errors: frozenset[str] = frozenset()
    behind: set[str] = field(default_factory=set)


def parsed(path: Path) -> ast.Module:
    """Return the tree of a module. Python 3.11 can fail ("recursion depth mismatch") when the garbage collector runs
    other code meanwhile."""
    gc.disable()
    try:
        return ast.parse(path.read_text(encoding="utf-8"))
    finally:
        gc.enable()


@cache
def shown_texts(root: Path = ROOT) -> Shown:
    """Read all modules, once. Do not change the result."""
    modules = {
        str(path.relative_to(root)): list(ast.walk(parsed(path))) for path in sorted(root.rglob("*.py"))
    }
    errors = _error_classes(chain(*modules.values()))
    shown = Shown(errors=errors)
    for name, nodes in modules.items():
        if name.startswith(("backend", "ovn")):
            shown.behind |= _strings(nodes)
        for function in nodes:
            if isinstance(function, ast.FunctionDef):
                _fill_in_templates(function)
        for node in nodes:
            if isinstance(node, ast.Call):
                _read_call(node, name, errors, shown)
                _check_key(node, name, errors, shown)
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):
                shown.constants.add(node.value.strip())
    return shown


def _strings(nodes: list[ast.AST]) -> set[str]:
    """Return the strings of a module, without docstrings."""
    alone = {id(node.value) for node in nodes if isinstance(node, ast.Expr)}
    return {
        node.value
        for node in nodes
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in alone
    }


def _fill_in_templates(function: ast.FunctionDef) -> None:
    """Put the plain texts that a function assigns to a variable in the place of that variable in its calls."""
    texts: dict[str, list[ast.expr]] = {}
    nodes = list(ast.walk(function))
    for node in nodes:
        match node:
            case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=values)):
                pairs = list(zip(targets, values, strict=False))
            case ast.Assign(targets=[target], value=value):
                pairs = [(target, value)]
            case _:
                continue
        for target, value in pairs:
            if (
                isinstance(target, ast.Name)
                and isinstance(value, ast.Constant)
                and isinstance(value.value, str)
            ):
                texts.setdefault(target.id, []).append(value)
    for node in nodes:
        if isinstance(node, ast.Call):
            node.args = [
                ast.copy_location(ast.BoolOp(ast.Or(), texts[arg.id]), arg)
                if isinstance(arg, ast.Name) and arg.id in texts
                else arg
                for arg in node.args
            ]


def _check_key(call: ast.Call, name: str, errors: frozenset[str], shown: Shown) -> None:
    """Note a text that is named by its key, as in UsageError.of("key"), but does not exist or lacks a value."""
    match call:
        case ast.Call(func=ast.Attribute(ast.Name(owner), "of"), args=[ast.Constant(str(key))]) if (
            owner in errors
        ):
            keys = [f"errors.{key}.what", f"errors.{key}.next"]
        case ast.Call(func=ast.Name("cause"), args=[ast.Constant(str(key))]):
            keys = [f"follow.{key}.why", f"follow.{key}.next"]
        case ast.Call(func=ast.Attribute(ast.Name("Phrase"), "of"), args=[ast.Constant(str(key))]):
            keys = [key, *(f"{key}.{form}" for form in ("one", "many", "none"))]
        case _:
            return
    texts = [text for one in keys if (text := template_of("en", one)) is not None]
    given = {keyword.arg for keyword in call.keywords}
    if not texts:
        shown.mistakes.append(f"{name}:{call.lineno}: there is no text {key}")
    elif given and None not in given:  # else they come later, or some are in a mapping
        blanks = set[str]().union(*(_blanks(ast.Constant(text)) for text in texts))
        shown.mistakes += [f"{name}:{call.lineno}: no value for {blank}" for blank in sorted(blanks - given)]


def _read_call(call: ast.Call, name: str, errors: frozenset[str], shown: Shown) -> None:
    called = getattr(call.func, "attr", None) or getattr(call.func, "id", "")
    places = CALLS.get(called, ERROR if called in errors else ())
    behind = name.startswith(("backend", "ovn"))
    if called in SCREENS and behind:
        return
    values = {k.arg for k in call.keywords if k.arg} - {"title", "exit_code", "what", "next_step", "none"}
    filled = called in MAKERS or called in errors or called == "Refused"
    for place in places:
        text = _argument(call, place)
        if text is None:
            continue
        at = f"{name}:{text.lineno}"
        if behind:
            _refuse(text, at, shown)
            continue
        _read(text, at, shown)
        blanks = _blanks(text) if filled and values else set()
        missing = blanks - values - ({"count"} if called == "plural" else set())
        if missing:
            shown.mistakes.append(f"{at}: no value for {', '.join(sorted(missing))}")


def _refuse(text: ast.expr, at: str, shown: Shown) -> None:
    """Note as mistakes what an expression has of English texts, where only their keys belong."""
    found = Shown()
    _read(text, at, found)
    keys = (word for word in found.texts if template_of("en", word) is None and not _is_label(word))
    shown.mistakes += found.mistakes + [f"{at}: {word!r} belongs into ko_tui/texts" for word in keys]


def _is_label(word: str) -> bool:
    """Whether it is a short name, as those of a packet's fields: it is translated where it is shown."""
    return (len(word) < 12 and " " in word) or word.isidentifier()


def _read(text: ast.expr, at: str, shown: Shown) -> None:
    """Note the literals that an expression can be."""
    match text:
        case ast.Constant(value=str(words)):
            if _WORD.search(re.sub(r"{[^{}]*}", "", words)):
                shown.texts.setdefault(words.strip(), at)
        case ast.IfExp(body=body, orelse=other):
            _read(body, at, shown)
            _read(other, at, shown)
        case ast.BoolOp(values=values):
            for value in values:
                _read(value, at, shown)
        case ast.BinOp(left=left, op=ast.Add(), right=right):  # phrases can be added
            _read(left, at, shown)
            _read(right, at, shown)
        case ast.JoinedStr(values=parts) if not any(_has_words(part) for part in parts):
            pass  # names and numbers
        case ast.JoinedStr() | ast.BinOp():
            shown.mistakes.append(f"{at}: {ast.unparse(text)}")


def _has_words(part: ast.expr) -> bool:
    return isinstance(part, ast.Constant) and bool(_WORD.search(str(part.value)))


def _argument(call: ast.Call, place: int | str) -> ast.expr | None:
    if isinstance(place, int):
        before = call.args[: place + 1]
        return (
            before[place]
            if len(before) > place and not any(isinstance(a, ast.Starred) for a in before)
            else None
        )
    return next((k.value for k in call.keywords if k.arg == place), None)


def _blanks(text: ast.expr) -> set[str]:
    if not isinstance(text, ast.Constant) or not isinstance(text.value, str):
        return set()
    return {name for _, name, _, _ in Formatter().parse(text.value) if name is not None}


def _error_classes(nodes: Iterable[ast.AST]) -> frozenset[str]:
    """KoError and all that is made from it."""
    made = [node for node in nodes if isinstance(node, ast.ClassDef)]
    known, size = {"KoError"}, 0
    while size != len(known):
        size = len(known)
        known |= {node.name for node in made if any(getattr(base, "id", "") in known for base in node.bases)}
    return frozenset(known)
