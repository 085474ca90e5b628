"""Declare what a model reads from a cluster, and what it derives from that."""

from collections.abc import Callable
from functools import wraps

from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import reading

SOURCES: set[str] = set()
"""The sources of all facts that have been imported."""


def fact[*Ts, T](source: str) -> Callable[[Callable[[Model, *Ts], T]], Callable[[Model, *Ts], T]]:
    """Decorate a function that reads ``source`` through ``model.cluster``; see :meth:`Model.read`.

    Its arguments must be hashable. A KoError becomes an UnreadError.
    """
    SOURCES.add(source)

    def decorate(function: Callable[[Model, *Ts], T]) -> Callable[[Model, *Ts], T]:
        @wraps(function)
        def read(model: Model, *arguments: *Ts) -> T:
            with reading(source):
                if arguments:
                    return function(model, *arguments)
                # Several threads often need a fact of the whole cluster at the same time.
                return model.cluster.cache.share((model, function), lambda: function(model, *arguments))

        @wraps(function)
        def held(model: Model, *arguments: *Ts) -> T:
            return model.read(read, *arguments)

        return held

    return decorate


def derived[*Ts, T](function: Callable[[Model, *Ts], T]) -> Callable[[Model, *Ts], T]:
    """Decorate a function of the model alone. It is called again only after something that it has read changes."""

    @wraps(function)
    def held(model: Model, *arguments: *Ts) -> T:
        return model.shared(function, *arguments)

    return held
