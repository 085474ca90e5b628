"""The model that the caller works on."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.question import current_question
from ko_tui.backend.model.model import Model

_selected: ContextVar[Model | None] = ContextVar("model", default=None)


def current_model(cluster: Cluster) -> Model:
    """Return the model of :func:`using_model`, else that of the question, which queries any node that it needs."""
    selected = _selected.get()
    if selected is not None and selected.cluster.cache is cluster.cache:
        return selected
    asked = current_question()
    held = asked.facts if asked else {}
    key = cluster.cache, Model
    model: Model = held.get(key) or held.setdefault(key, Model(cluster, is_narrow=True))
    return model


@contextmanager
def using_model(model: Model) -> Iterator[None]:
    """Make a model the current one of its cluster within the block."""
    token = _selected.set(model)
    try:
        yield
    finally:
        _selected.reset(token)
