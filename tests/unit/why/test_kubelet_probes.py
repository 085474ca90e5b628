"""The kubelet's probes of a pod that is not ready."""

from pathlib import Path

import pytest

from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.severity import Severity
from tests.support.changed_rows import ChangedCluster

SAVED = Path(__file__).parents[2] / "fixtures/features/not-ready.kosnap"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("probes", "severity", "port"),
    [
        ({}, Severity.CRITICAL, 8080),
        ({"readinessProbe": {"tcpSocket": {"port": 9000}}}, Severity.CRITICAL, 9000),
        ({"startupProbe": {"httpGet": {"port": "web"}}}, Severity.CRITICAL, 8080),
        ({"readinessProbe": {"exec": {}}}, Severity.INFO, None),
    ],
)
def test_a_security_group_that_omits_the_node(
    probes: dict[str, object], severity: Severity, port: int | None
) -> None:
    cluster = ChangedCluster(str(SAVED))
    container = {"name": "app", "ports": [{"name": "web", "containerPort": 8080}], **probes}
    cluster.patch_object("Pod", "secure/sweb", spec={"containers": [container]})
    first = Why("secure/sweb").run(cluster.session).findings[0]
    assert (first.key, first.severity, first.facts.get("port")) == ("pod.not_ready", severity, port)
    assert (first.cause and first.cause.name) == (port and "sg-web")
