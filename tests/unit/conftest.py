"""These tests are part of ``make test``, and run under its rules."""

from tests.support.isolation import own_home, pytest_runtest_setup, pytest_runtest_teardown
from tests.support.model_session import model
from tests.support.shared_snapshots import shared_snapshots

__all__ = ["model", "own_home", "pytest_runtest_setup", "pytest_runtest_teardown", "shared_snapshots"]
