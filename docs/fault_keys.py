"""Collect the keys of all findings from their classes."""

import ast
import inspect
from collections.abc import Iterator
from importlib import import_module
from pkgutil import walk_packages

from ko_tui import backend, render
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.problem import Problem


def fault_classes() -> list[type[Fault]]:
    """Return all classes of faults, the problems first, and each before its variants."""
    for package in (backend, render):
        for module in walk_packages(package.__path__, f"{package.__name__}."):
            import_module(module.name)
    found = {fault for fault in _subclasses(Fault) if fault.__module__.startswith("ko_tui.")}
    return sorted(
        found,
        key=lambda fault: (
            Problem not in fault.__mro__,
            len(fault.__mro__),
            fault.__name__,
            fault.__module__,
        ),
    )


def described_keys() -> dict[str, str]:
    """Return a title for each key, sorted by key. If its classes have no constant one, it is the next best text."""
    classes = fault_classes()
    titles: dict[str, str] = {}
    for describe in (_title, _docstring, _first_text):
        for fault in classes:
            own = [(fault.key, describe(fault))] if isinstance(fault.key, str) else fault.key_titles
            titles |= {key: title for key, title in own if not titles.get(key)}
    return dict(sorted(titles.items()))


def _title(fault: type[Fault]) -> str:
    return fault.title if isinstance(fault.title, str) else ""


def _docstring(fault: type[Fault]) -> str:
    return (fault.__doc__ or "").partition("\n")[0].partition(". ")[0].replace("``", "`")


def _first_text(fault: type[Fault]) -> str:
    for node in ast.walk(ast.parse(inspect.getsource(fault))):
        if isinstance(node, ast.FunctionDef) and node.name == "title":
            texts = (each.value for each in ast.walk(node) if isinstance(each, ast.Constant))
            return next((text for text in texts if isinstance(text, str) and " " in text.strip()), "")
    return ""


def _subclasses(base: type[Fault]) -> Iterator[type[Fault]]:
    for subclass in base.__subclasses__():
        yield subclass
        yield from _subclasses(subclass)
