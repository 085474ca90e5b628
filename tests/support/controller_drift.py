"""Compare objects and rows in the lab with the real controller."""

from __future__ import annotations

from contextlib import closing

from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.drift.compare import cluster_drift
from ko_tui.backend.network.difference import Drift
from ko_tui.backend.session import Session, open_session
from tests.lab.kube_ovn.lab import ControllerLab


def session_of(lab: ControllerLab, *, is_long_lived: bool = False) -> Session:
    return open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), is_long_lived=is_long_lived))


def drift(lab: ControllerLab) -> Drift:
    with closing(session_of(lab)) as session:
        return cluster_drift(session)
