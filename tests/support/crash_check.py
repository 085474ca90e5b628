"""Fail every test in which a check crashes, although ko-tui turns the exception into a finding."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from ko_tui.backend.model import crashes

_record = crashes._record


@contextmanager
def recording_crashes() -> Iterator[list[Exception]]:
    """Provide a list that gets the exceptions of checks in all threads. An enclosing block does not get them."""
    errors: list[Exception] = []

    def record(error: Exception) -> crashes.Crash:
        errors.append(error)
        return _record(error)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(crashes, "_record", record)
        patch.setattr(crashes, "_reports", {})
        yield errors


@pytest.fixture(scope="session", autouse=True)
def crashed_checks() -> Iterator[list[Exception]]:
    """The exceptions since the last test, including those in fixtures of a wider scope."""
    with recording_crashes() as errors:
        yield errors


@pytest.fixture(autouse=True)
def no_crashed_checks(crashed_checks: list[Exception]) -> Iterator[None]:
    yield
    errors = crashed_checks[:3]
    crashed_checks.clear()
    if errors:
        raise ExceptionGroup("A check crashed", errors)
