"""What kube-ovn-pinger prints (kube-ovn pkg/pinger/ping.go, pkg/util), as checks."""

from ko_tui.backend.commands.ko.diagnose.pinger import parse_pinger_output
from tests.support.folders import ROOT

PRINTED = """\
I1223 00:51:02.104520      12 ping.go:66] start to check apiserver connectivity
I1223 00:51:02.110210      12 ping.go:391] connect to apiserver success in 5.57ms
I1223 00:51:02.318745  12 ping.go:217] ping pod: kube-ovn-pinger-9dlwt 10.16.0.7, count: 3, loss count 0
I1223 00:51:03.320011      12 ping.go:217] ping pod: kube-ovn-pinger-jm6vb 10.16.0.8, count: 3, loss count 3
E1223 00:51:06.329127      12 net.go:641] dial tcp 10.16.0.12:80: i/o timeout
I1223 00:51:06.329201      12 ping.go:301] TCP connectivity to targetIPPort 10.16.0.12:80 failed
E1223 00:51:16.331870      12 ping.go:335] failed to resolve dns kubernetes.default, lookup timeout
I1223 00:51:16.401122      12 ping.go:301] TCP connectivity to targetIPPort 10.16.0.13:80 success
"""


def test_each_failure_is_one_warning() -> None:
    """Lost packets are no success, though the pinger ends with status 0; a cause is told with its connection."""
    checks = parse_pinger_output(PRINTED, 0, "n1")
    assert [check.evidence for check in checks if check.severity == "warning"] == [
        "ping pod: kube-ovn-pinger-jm6vb 10.16.0.8, count: 3, loss count 3",
        "TCP connectivity to targetIPPort 10.16.0.12:80 failed: dial tcp 10.16.0.12:80: i/o timeout",
        "failed to resolve dns kubernetes.default, lookup timeout",
    ]
    assert len([check for check in checks if check.severity == "ok"]) == 3


def test_a_healthy_cluster_has_no_warning() -> None:
    """The output of 1.16.2 without hostPID, where the pinger reports that Open vSwitch is down."""
    checks = parse_pinger_output((ROOT / "tests/fixtures/pinger_job.txt").read_text(), 0, "n1")
    assert [check.severity for check in checks] == ["ok"] * 8
