"""A reload waits for the pods that were there before, not for those that were down."""

from typing import Any, cast

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import Cancel, Listing, NotFoundError
from ko_tui.backend.commands.ko.reload.restart import reload


class Workloads:
    """A cluster with one Deployment, of which ``available`` has the number of its pods at each look."""

    namespace = "kube-system"

    def __init__(self, *available: int) -> None:
        self.available = [*available]
        self.source = self
        self.forget = lambda: None

    def namespace_of(self, _component: str) -> str:
        return self.namespace

    def get(self, resource: Any, _namespace: str, name: str) -> KubeObject:
        if (resource.plural, name) != ("deployments", "kube-ovn-pinger"):
            raise NotFoundError(name)
        count = self.available.pop(0) if len(self.available) > 1 else self.available[0]
        status = {"observedGeneration": 1, "updatedReplicas": 3, "availableReplicas": count}
        return KubeObject(metadata=Metadata(name=name), spec={"replicas": 3}, status=status)

    def list(self, *_: Any, **__: Any) -> Listing:
        return Listing([], "1")


@pytest.mark.parametrize(
    ("available", "state"), [((2, 0, 2), "done"), ((3, 0, 2), "failed"), ((0, 0, 2), "failed")]
)
def test_a_pod_that_was_down_is_not_waited_for(
    available: tuple[int, ...], state: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.commands.rollout.POLL_SECONDS", 0.01)
    cluster = cast("Cluster", Workloads(*available))
    seconds = 600 if state == "done" else 0.05  # only a wait that never ends needs a short limit
    steps = reload(cluster, on_text=lambda _: None, cancel=Cancel(), seconds=seconds)
    assert {step.component: step.state for step in steps}["kube-ovn-pinger"] == state
