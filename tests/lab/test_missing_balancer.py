"""A Service whose load balancer is missing on the sender's switch."""

from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.commands.trace.query import TraceQuery
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.taped]
BALANCER = ("dhcp-net", "cluster-tcp-loadbalancer")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("option", ["", "backend=10.16.0.10:8080"])
def test_an_untranslated_packet_reaches_no_endpoint(running_lab: RunningLab, option: str) -> None:
    """It is delivered to the physical network, still with the address of the Service."""
    running_lab.cluster.nbctl("--wait=hv", "ls-lb-del", *BALANCER)
    try:
        with closing(Cluster(open_live(str(running_lab.kubeconfig), "admin"), SessionOptions())) as session:
            report = TraceQuery(words=(f"default/dhcp-pod svc/default/web tcp 80 {option}",)).run(session)
    finally:
        running_lab.cluster.nbctl("--wait=hv", "ls-lb-add", *BALANCER)
    assert report.ok is False
    assert "not_balanced" in {finding.key for finding in report.findings}
