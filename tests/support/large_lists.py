"""An API server with many objects."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.lab.handle import ApiOnlyLab


def fill(lab: ApiOnlyLab, count: int) -> None:
    kind = lab.server.catalogue.of("Pod")
    lab.server.store.load(
        kind,
        (
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {"name": f"p{n:06}", "namespace": "many", "labels": {"app": "many"}},
                "spec": {
                    "nodeName": "n1",
                    "containers": [{"name": "c", "env": [{"name": "A", "value": "x" * 50}]}],
                },
                "status": {"phase": "Running", "podIP": f"10.{n >> 16}.{n >> 8 & 255}.{n & 255}"},
            }
            for n in range(count)
        ),
    )


@pytest.fixture(scope="module")
def many() -> Iterator[ApiOnlyLab]:
    with ApiOnlyLab(populate=False) as crowded:
        fill(crowded, 50_000)
        yield crowded
