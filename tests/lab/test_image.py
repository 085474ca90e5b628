"""Commands in the lab's pods have the rights of Kube-OVN's image, and what they cannot read is not checked."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import ExecError, ProgramStartError
from ko_tui.backend.commands.ko.env_check import check_node
from ko_tui.backend.model.facts.routes import route_to
from ko_tui.backend.model.severity import Severity
from tests.lab.sessions import opened_session
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER

pytestmark = pytest.mark.lab
FILES = {
    "cni.configuration": "/etc/cni/net.d",
    "kernel.no_forwarding": "netconf",
    "ipv4.tcp_mtu_probing": "/proc/sys/net/ipv4/tcp_mtu_probing",
    "ipv4.tcp_tw_recycle": "/proc/sys/net/ipv4/tcp_tw_recycle",
    "checksum.errors": "/proc/net/snmp",
    "dns.search": "/etc/resolv.conf",
}


@pytest.fixture
def cluster(running_lab: RunningLab) -> Iterator[Cluster]:
    with opened_session(running_lab) as opened:
        yield opened


def unknown_checks(cluster: Cluster) -> set[str]:
    checks = check_node(cluster, WORKER, cluster.cni(WORKER))
    return {check.key for check in checks if check.severity is Severity.UNKNOWN}


def test_only_the_cni_pod_is_root_and_no_pod_has_nft(cluster: Cluster) -> None:
    xfrm = ("ip", "xfrm", "policy")
    assert "not permitted" in cluster.run(cluster.ovs(WORKER), xfrm).stderr
    assert "not permitted" not in cluster.run(cluster.cni(WORKER), xfrm).stderr
    with pytest.raises(ProgramStartError):
        cluster.run(cluster.cni(WORKER), ("nft", "-j", "list", "table", "ip", "kube-ovn"))


def test_a_namespace_that_cannot_be_entered_is_not_a_missing_route(cluster: Cluster) -> None:
    with pytest.raises(ExecError, match="nsenter"):
        route_to(cluster, cluster.ovs(WORKER), "10.16.0.1", netns="/var/run/netns/absent")


def test_refused_files_are_not_checked(running_lab: RunningLab, cluster: Cluster) -> None:
    with running_lab.image.refusing(*FILES.values()):
        assert unknown_checks(cluster) == FILES.keys()
