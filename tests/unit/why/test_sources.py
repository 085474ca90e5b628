"""``why DESTINATION PORT``, as a program calls it."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.why.query import Why


def cancelled() -> Cancel:
    cancel = Cancel()
    cancel.cancel()
    return cancel


def test_a_cancelled_check_is_unknown(model: Cluster) -> None:
    assert Why("default/server", ("icmp",)).run(model, cancelled()).ok is None
