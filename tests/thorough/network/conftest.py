"""The demo, for each test to change."""

from tests.unit.network.conftest import cluster, demo

__all__ = ["cluster", "demo"]
