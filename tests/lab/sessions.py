"""Sessions on a lab."""

from contextlib import closing
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from tests.support.lab.handle import ApiOnlyLab


def opened_session(lab: ApiOnlyLab, **options: Any) -> closing[Cluster]:
    """Return a session of the lab's admin, for a ``with`` block. ``options`` are those of SessionOptions."""
    return closing(open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin", **options)))
