"""Limit the work of an evaluation: a few rules can branch into more paths than any machine can follow.

Work is counted in steps, not in time, so that all machines give the same answer.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_, tr

_limits: ContextVar[tuple[WorkLimit, ...]] = ContextVar("work limits", default=())


class WorkLimitError(ClusterError):
    """An evaluation was stopped, so its result is unknown."""

    title = N_("Not checked")


class WorkLimit:
    """The ``steps`` that the evaluation of ``name``, such as a chain, may take."""

    def __init__(self, name: str, steps: int) -> None:
        self.steps = steps
        self._name = name
        self._spent = 0

    def spend(self, steps: int) -> None:
        """Count steps. Raises WorkLimitError above the limit."""
        self._spent += steps
        if self._spent > self.steps:
            raise WorkLimitError(
                tr(
                    "Evaluating {name} exceeds the limit of {count:,} steps.",
                    name=self._name,
                    count=self.steps,
                ),
                tr("Look for rules that repeat or branch many times."),
            )


@contextmanager
def limited_work(name: str, steps: int) -> Iterator[None]:
    """Limit the calls of :func:`spend` in the block. The limits of enclosing blocks still apply."""
    token = _limits.set((*_limits.get(), WorkLimit(name, steps)))
    try:
        yield
    finally:
        _limits.reset(token)


def spend(steps: int) -> None:
    """Count steps of about a microsecond each. Raises WorkLimitError above a limit of :func:`limited_work`."""
    for limit in _limits.get():
        limit.spend(steps)
