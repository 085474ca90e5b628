"""Tests like those of ``tests/unit``, under the same rules, that are too slow to run after each edit."""

from tests.unit.conftest import (
    model,
    own_home,
    pytest_runtest_setup,
    pytest_runtest_teardown,
    shared_snapshots,
)

__all__ = ["model", "own_home", "pytest_runtest_setup", "pytest_runtest_teardown", "shared_snapshots"]
