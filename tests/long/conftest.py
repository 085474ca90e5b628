"""These tests have the fixtures of ``tests/lab``."""

from tests.lab.conftest import changed_lab, lab_cluster, line, short_waits

__all__ = ["changed_lab", "lab_cluster", "line", "short_waits"]
