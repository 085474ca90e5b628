"""Tests that run before a release have the fixtures of ``tests/lab_tests``."""

from tests.lab_tests.conftest import changed_lab, lab_cluster, line, short_waits

__all__ = ["changed_lab", "lab_cluster", "line", "short_waits"]
