"""Compare objects and rows in the lab with the real controller."""

from contextlib import closing

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.checks import CheckResult, check_all
from ko_tui.backend.model.current import whole_model
from ko_tui.backend.model.row_subjects import RowBatch
from tests.support.lab.kube_ovn.lab import ControllerLab


def session_of(lab: ControllerLab, *, is_long_lived: bool = False) -> Cluster:
    return open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), is_long_lived=is_long_lived))


def drift(lab: ControllerLab) -> CheckResult:
    with closing(session_of(lab)) as session:
        return confirmed_rows(session)


def confirmed_rows(session: Cluster) -> CheckResult:
    """Check the northbound rows as ``status`` does, or as the dashboard does in a long-lived session."""
    with question(), whole_model(session, is_repeated=session.options.is_long_lived) as model:
        return check_all(model, RowBatch)
