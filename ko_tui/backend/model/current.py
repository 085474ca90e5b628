"""The model that the caller works on."""

import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from contextvars import ContextVar
from math import inf

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import current_question
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.facts.nodes import release_old_facts
from ko_tui.backend.model.model import Model
from ko_tui.util.garbage import collect_if_grown
from ko_tui.util.memory import trim_heap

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


@contextmanager
def whole_model(
    cluster: Cluster, *, is_repeated: bool, update: Callable[[Model], None] = Model.update
) -> Iterator[Model]:
    """Provide a current model of the whole cluster. A repeated question updates its last one, one thread at a time."""
    if not is_repeated:
        with closing(Model(cluster, budget=Budget())) as model:  # the traces that follow need the memory
            yield model
        return
    with cluster.cache.get("status lock", threading.Lock, max_age=inf).value:
        model = cluster.cache.get("status model", lambda: Model(cluster, budget=Budget()), max_age=inf).value
        cluster.cache.forget("status model")  # an update that fails leaves none
        model.cluster = cluster
        update(model)
        yield model
        cluster.cache.put("status model", model)
        release_old_facts(model)
    cluster.cache.drop_unused()
    collect_if_grown()  # replaced simulators and models have reference cycles
    trim_heap()
