"""A session on the saved model cluster."""

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from tests.support.saved import open_model


@pytest.fixture(scope="module")
def model() -> Cluster:
    return open_model()
