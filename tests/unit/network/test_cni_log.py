"""The log of kube-ovn-cni shows a problem only if failures repeat."""

from collections.abc import Sequence

import pytest

from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.nodes.logs import NodeLogs, check_logs
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE, log_errors
from tests.support.folders import FIXTURES

CANCELLED = (FIXTURES / "real/node/cni-cancelled.log").read_text()
TIMED_OUT = CANCELLED.replace("7 checks: operation canceled after 7 retries", "200 checks: timeout")
WAITING = "W1231 07:02:26.278530 1 ovs.go:93] fd00::17 network not ready after {} ping to gateway fd00::1"


@pytest.mark.parametrize(
    ("events", "keys"),
    [
        pytest.param([CANCELLED], [], id="one deleted pod"),
        pytest.param([CANCELLED.replace("ch-13", name) for name in "abc"], [], id="three deleted pods"),
        pytest.param([CANCELLED] * 3, [], id="one name that is deleted three times"),
        pytest.param([CANCELLED.replace("after 7", "after 120")] * 3, ["log.known"], id="cancelled late"),
        pytest.param([TIMED_OUT], [], id="one timeout"),
        pytest.param([TIMED_OUT] * 3, ["log.known"], id="retries of one pod"),
        pytest.param(
            [TIMED_OUT + TIMED_OUT.replace("0.23", "0.24")] * 2, ["log.known"], id="two pods at once"
        ),
        pytest.param([*map(WAITING.format, (3, 6, 9))], [], id="short wait"),
        pytest.param([*map(WAITING.format, (60, 63, 66))], ["log.known"], id="long wait"),
    ],
)
def test_failures_are_counted(cluster: ChangedCluster, events: Sequence[str], keys: list[str]) -> None:
    log_errors(cluster, (40,))
    pod = cluster.session.cni(NODE)
    cluster.patch_object("Pod", f"{pod.namespace}/{pod.name}", status={"conditions": []})
    start = cluster_now(cluster.session) - 40
    lines = (
        f"{utc_time(start + 10 * index)} {line}"
        for index, event in enumerate(events)
        for line in event.splitlines()
    )
    cluster.set_log(pod.name, "\n".join(lines))
    assert [problem.key for problem in check_logs(Model(cluster.session), NodeLogs(NODE, NODE))] == keys
