"""The registries of problems and of their examples."""

from collections.abc import Callable
from importlib import import_module
from pkgutil import walk_packages
from types import ModuleType
from typing import Any, NamedTuple

from ko_tui.backend import network
from ko_tui.backend.model.problem import Problem
from tests.support import examples
from tests.support.changed_rows import ChangedCluster

LONG_AGO = "2020-01-01T00:00:00Z"
ESTABLISHED = {"creationTimestamp": LONG_AGO}  # the metadata of an object that is not new


class Example(NamedTuple):
    """A ``change`` to the demo that gives a ``subject`` a ``problem``.

    ``connection`` is one that it affects, and ``pod`` is the key of an endpoint that it concerns; each may be "".
    """

    problem: type[Problem]
    subject: str
    change: Callable[[ChangedCluster], object]
    connection: str = ""
    pod: str = ""
    about: str = ""  # if that is not the subject
    variant: str = ""  # for the name of a second example with that problem and subject
    is_allowed: bool = False  # the trace names the problem, but a reading shows that packets still pass

    def __str__(self) -> str:
        return f"{self.problem.__name__}-{self.subject}-{self.variant}".removesuffix("-")


def patched(kind: str, key: str, **parts: Any) -> Callable[[ChangedCluster], None]:
    """Return a change that sets fields of an object, and makes it old enough to be checked."""
    parts["metadata"] = ESTABLISHED | parts.get("metadata", {})
    return lambda cluster: cluster.patch_object(kind, key, **parts)


def all_examples() -> list[Example]:
    """Return the examples of all modules in ``examples/``."""
    return [example for module in _modules(examples) for example in module.EXAMPLES]


def subclasses_in_network(base: type[Any]) -> list[Any]:
    """Return the problems or subjects that ``network/`` defines."""
    return [
        value
        for module in _modules(network)
        for value in vars(module).values()
        if isinstance(value, type) and issubclass(value, base) and value.__module__ == module.__name__
    ]


def _modules(package: ModuleType) -> list[ModuleType]:
    return [import_module(module.name) for module in walk_packages(package.__path__, f"{package.__name__}.")]
