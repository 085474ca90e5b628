"""The conditions, events and log lines about an object."""

from pathlib import Path

import pytest

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import MAX_LOG_BYTES
from ko_tui.backend.commands.why.answer import FailedRead, ObjectReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.daemon_logs import LogLine, read_log
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.messages.collect import ObjectMessage
from ko_tui.backend.network.messages.entries import log_entries
from ko_tui.backend.network.messages.errors import ObjectError
from ko_tui.backend.network.messages.mentions import is_about_namesake, mention_pattern
from ko_tui.backend.network.nodes.logs import NodeLogs, check_logs
from ko_tui.errors import ClusterError
from ko_tui.ovn.explain.logs.summary import explain_log
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import ROOT
from tests.support.saved import uncached

FOLDER = Path(__file__).parents[2] / "fixtures/features"


def errors(cluster: ChangedCluster, name: str) -> list[ObjectMessage]:
    result = Why(name).run(cluster.session)
    assert isinstance(result, ObjectReport)
    return [message for message in result.view.messages if message.is_error]


def test_an_error_with_only_the_address_of_a_pod() -> None:
    cluster = ChangedCluster(str(FOLDER / "probe-in-custom-vpc.kosnap"))
    first = errors(cluster, "tenant-b/checker")[0]
    assert (first.source, first.count) == ("kube-ovn-cni", 80)
    assert "invalid port/service" in first.lines[0]
    (problem,) = check_logs(Model(cluster.session), NodeLogs("kube-ovn-worker2", "kube-ovn-worker2"))
    assert (problem.key, problem.about) == (ObjectError.key, "tenant-b/checker")
    result = Why("tenant-b/checker").run(cluster.session)
    assert {each.key: each.severity for each in result.findings}[ObjectError.key] is Severity.INFO


def test_multus_on_the_node_is_not_ready() -> None:
    first = errors(ChangedCluster(str(FOLDER / "multus-does-not-start.kosnap")), "shop/held")[0]
    assert "kube-multus-ds-xcksd[install-multus-binary]" in first.lines[1]


def test_the_lines_before_an_error_belong_to_it() -> None:
    text = (FOLDER / "empty-device.log.txt").read_text()
    (failure,) = (
        entry for entry in log_entries(LogLine("", "", line) for line in text.splitlines()) if entry.is_error
    )
    assert "tc class add dev  parent" in failure.distinct[0] and "gw-a" in failure.distinct[-1]
    (problem,) = explain_log(text).problems
    assert 'empty argument after "dev"' in problem


def test_the_end_of_an_attempt_separates_two_failures() -> None:
    texts = ("cause a", 'error syncing add vpc "a": x', "cause b", 'error syncing add vpc "b": y')
    lines = [LogLine("", "", f"E0112 07:00:30.000000 7 a.go:1] {text}") for text in texts]
    assert [entry.texts for entry in log_entries(lines)] == [texts[:2], texts[2:]]


@pytest.mark.parametrize(
    ("text", "is_named"),
    [
        ("subnet join is full", True),
        ("failed to join the cluster", False),
        ("subnet join-2", False),
        ("to 100.64.0.0/16", True),
    ],
)
def test_a_name_that_is_a_word(text: str, is_named: bool) -> None:
    subnet = Subnet(KubeObject(Metadata("join"), spec={"cidrBlock": "100.64.0.0/16"}))
    assert bool(mention_pattern(subnet).search(text)) is is_named


def test_a_log_that_reaches_the_limit_is_read_again_with_fewer_lines(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = ChangedCluster().session
    lines = [b"%d " % number + b"x" * 50_000 + b"\n" for number in range(400)]
    monkeypatch.setattr(
        uncached(cluster), "logs", lambda _, tail, **__: b"".join(lines[-tail:])[:MAX_LOG_BYTES]
    )
    assert read_log(cluster, cluster.cni("kube-ovn-worker"))[-1].text.startswith("399 ")


@pytest.mark.parametrize(
    ("text", "is_named"),
    [
        ("pod web-1 failed", True),
        ("to [fd00::6]:80", True),
        ("other/web-1", False),
        ("web-1.other", False),
        ("fd00::6:1", False),
    ],
)
def test_a_similar_name_or_address(text: str, is_named: bool) -> None:
    pod = Pod(KubeObject(Metadata("web-1", "demo", annotations={"ovn.kubernetes.io/ip_address": "fd00::6"})))
    assert bool(mention_pattern(pod).search(text)) is is_named


@pytest.mark.parametrize(
    ("queue", "is_other"), [("add/update vpc", True), ("update status of subnet", False)]
)
def test_an_object_of_another_kind_with_the_same_name(queue: str, is_other: bool) -> None:
    assert is_about_namesake(Subnet(KubeObject(Metadata("a"))), f'error syncing {queue} "a": x') is is_other


def test_errors_about_two_pods_are_not_joined() -> None:
    lines = [LogLine("", "", f"E0112 07:00:30.000000 7 a.go:1] pod demo/{name} failed") for name in "aab"]
    assert [len(entry.texts) for entry in log_entries(lines)] == [2, 1]


def test_an_object_does_not_pass_if_its_logs_cannot_be_read(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> bytes:
        raise ClusterError("No response.")

    cluster = ChangedCluster().session
    monkeypatch.setattr(uncached(cluster), "logs", fail)
    result = Why("vpc/ovn-cluster").run(cluster)
    assert result.ok is None and FailedRead.key in {finding.key for finding in result.findings}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("name", "text", "is_by_address"),
    [
        ("default/client", "no 10.16.0.10 for vpc2/tenant-a", True),
        ("default/client", "no 10.16.0.10 for port client.default", False),
        ("subnet/ovn-default", "no route for 10.16.0.0/16 in vpc2", True),
    ],
)
def test_a_line_with_only_an_address_is_marked(name: str, text: str, is_by_address: bool) -> None:
    cluster = ChangedCluster(str(ROOT / "ko_tui/demo/demo.kosnap"))
    line = f"{utc_time(cluster_now(cluster.session))} E0101 00:00:00.000000 7 pod.go:1] {text}\n"
    cluster.set_log(cluster.session.app_pods("kube-ovn-controller")[0].name, line)
    assert [message.is_by_address for message in errors(cluster, name)] == [is_by_address]


def test_an_error_that_only_precedes_that_of_an_object_is_marked() -> None:
    cluster = ChangedCluster(str(ROOT / "ko_tui/demo/demo.kosnap"))
    texts = ["no router vpc9", "failed to handle pod default/client"]
    log = "".join(
        f"{utc_time(cluster_now(cluster.session))} E0101 00:00:00.000000 7 pod.go:1] {text}\n"
        for text in texts
    )
    cluster.set_log(cluster.session.app_pods("kube-ovn-controller")[0].name, log)
    (message,) = errors(cluster, "default/client")
    assert (message.lines, message.doubtful) == (texts, texts[:1])
