"""These tests are part of ``make test``, and run under its rules."""

from tests.support.isolation import own_home, pytest_runtest_setup, pytest_runtest_teardown

__all__ = ["own_home", "pytest_runtest_setup", "pytest_runtest_teardown"]
