"""The demo, for each test to change."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from tests.support.changed_rows import ChangedCluster


@pytest.fixture(scope="module")
def demo() -> ChangedCluster:
    return ChangedCluster(str(demo_path()))


@pytest.fixture
def cluster(demo: ChangedCluster) -> Iterator[ChangedCluster]:
    yield demo
    demo.undo()
