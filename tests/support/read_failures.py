"""Let the reads of a saved cluster fail, one at a time."""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import ExecResult, ExecTimeoutError
from ko_tui.backend.commands.query import Query
from ko_tui.errors import KoError
from tests.support.saved import uncached


def refused(_: ExecResult) -> ExecResult:
    """Return the result of a program that lacks an option."""
    return ExecResult(b"", b"error: unexpected argument found\n", 1, 0.0)


def reworded(result: ExecResult) -> ExecResult:
    """Return the result of a program that prints each word and number in another form."""
    return ExecResult(re.sub(rb"\w+", rb"~\g<0>x", result.stdout), result.stderr, result.exit_code, 0.0)


class ReadFailures:
    """Records the ``reads`` of a saved cluster, and lets the ``failing`` one time out, or get the ``damage``."""

    def __init__(self, cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
        self.reads: dict[str, None] = {}
        self.failing = ""
        self.damage: Callable[[ExecResult], ExecResult] | None = None  # of a command in a pod
        source = uncached(cluster)
        for method in ("get", "list", "exec", "logs", "database"):
            monkeypatch.setattr(source, method, partial(self._read, method, getattr(source, method)))

    def _read(self, method: str, read: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        name = f"{method} {arguments}"
        self.reads[name] = None
        if name == self.failing and self.damage:
            return self.damage(read(*arguments, **options))
        if name == self.failing:
            raise ExecTimeoutError("No response.", begun=False)
        return read(*arguments, **options)


def hiding_reads(cluster: Cluster, query: Query[Any], part: slice = slice(None)) -> list[str]:
    """Return the reads whose failure makes a failing query pass. Only a ``part`` of the sorted reads is tried."""
    with pytest.MonkeyPatch.context() as patches:
        failures = ReadFailures(cluster, patches)

        def passes_without(read: str) -> bool:
            failures.failing = read
            cluster.cache.forget()
            try:
                return bool(query.run(cluster).ok)
            except KoError:
                return False

        assert not passes_without("")
        return list(filter(passes_without, sorted(failures.reads)[part]))
