"""Names work as they appear in tickets, and a wrong one gets its correction."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.commands.changes.query import Changes
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.whois.query import Whois
from ko_tui.backend.commands.why.answer import ObjectReport
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.commands.workloads import choose_pod
from ko_tui.backend.model.names.lookup import find_destination, find_endpoint, find_source
from ko_tui.backend.model.names.syntax import is_abbreviation
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.errors import KoError


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as session:
        yield session


@pytest.mark.parametrize(
    ("typed", "key", "packet"),
    [
        ("web.default.svc.cluster.local", "svc/default/web", "icmp 0"),
        ("web.default.svc.example.org.:80", "svc/default/web", "tcp 80"),
        ("web.default:80", "svc/default/web", "tcp 80"),
        ("web 80/TCP", "svc/default/web", "tcp 80"),
        ("https://user:secret@web.default/a?b=c", "svc/default/web", "tcp 443"),
        ("http://web:8080", "svc/default/web", "tcp 8080"),
        ("http://[fd00::99]/", "fd00::99", "tcp 80"),
        ("udp://kube-dns.kube-system:53", "svc/kube-system/kube-dns", "udp 53"),
        ("kube-dns.kube-system.svc:53/UDP", "svc/kube-system/kube-dns", "udp 53"),
        ("web-1.web.default.svc.cluster.local", "default/web-1", "icmp 0"),
        ("10-16-0-11.default.pod.cluster.local", "default/server", "icmp 0"),
        ("kube-dns.kube-system 53", "svc/kube-system/kube-dns", "udp 53"),
        ("sts/web:8080", "default/web-0", "tcp 8080"),
        ("statefulset.apps/default/web", "default/web-0", "icmp 0"),
        ("pod/server", "default/server", "icmp 0"),
        ("po/prod/db-0", "prod/db-0", "icmp 0"),
        ("serv", "default/server", "icmp 0"),
        ("node/kube-ovn-worker", "node/kube-ovn-worker", "icmp 0"),
    ],
)
def test_a_destination(demo: Cluster, typed: str, key: str, packet: str) -> None:
    request = parse_line(f"client {typed}")
    assert find_destination(demo, request.destination, "default").key == key
    assert f"{request.protocol} {request.dst_port}" == packet


def test_a_deployment_is_found_by_the_owners_of_its_pods(demo: Cluster) -> None:
    assert find_endpoint(demo, "deploy/ovn-central", "kube-system").workload == "ovn-central"


@pytest.mark.parametrize(
    ("typed", "correction"),
    [
        ("api", "prod/api-6b9f7"),
        ("db.prod", "prod/db-0"),
        ("web.prod", "svc/default/web"),
        ("web-1.nosuch.default.svc.cluster.local", "default/web-1"),
        ("server.web.default.svc", "default/server"),
        ("api.example.com", "IP address"),
        ("prod/apu", "prod/api-6b9f7"),
        ("prd/api", "prod/api-6b9f7"),
        ("deploy/web", "sts/default/web"),
        ("ovn-central", "deploy/kube-system/ovn-central"),
        ("svc/kube-dns", "svc/kube-system/kube-dns"),
        ("svc/wbe", "svc/default/web"),
        ("node/orker2", "node/kube-ovn-worker2"),
        ("pod/web", "default/web-0, default/web-1"),
    ],
)
def test_a_wrong_name_is_a_usage_error(demo: Cluster, typed: str, correction: str) -> None:
    with pytest.raises(KoError) as caught:
        find_destination(demo, typed, "default")
    assert caught.value.exit_code == 2
    assert correction in caught.value.next_step


def test_a_deleted_pod_is_not_mistaken_for_another(demo: Cluster) -> None:
    assert not is_abbreviation("db-1", "db-10")
    with pytest.raises(UnknownNameError):
        find_source(demo, "prod/api", "")  # a key, as read from a logical port


def test_the_choice_among_replicas_is_reported(demo: Cluster) -> None:
    notes: list[str] = []
    frontend = Frontend()
    frontend.note = notes.append
    assert choose_pod(demo, "sts/web", frontend) == "default/web-0"
    assert notes[0].values["count"] == 2


def test_labels_and_workloads_select_pods(demo: Cluster) -> None:
    assert [row.name for row in Pods(selector="app=web,!tier").run(demo).pods] == ["client"]
    assert {row.name for row in Pods("sts/web").run(demo).pods} == {"web-0", "web-1"}


@pytest.mark.parametrize("query", [Pods("nosuch"), Pods("web.0"), Pods("~("), Pods(selector="a b")])
def test_an_empty_selection_is_not_healthy(demo: Cluster, query: Pods) -> None:
    with pytest.raises(KoError) as caught:
        query.run(demo)
    assert caught.value.exit_code == 2


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize(
    ("line", "result_type", "ok"),
    [
        ("server prod/api tcp 80", "TraceReport", False),
        ("client prod/api:80", "TraceReport", True),
        ("client 10.96.9.9:80", "TraceReport", False),
        ("empty.default", "ServiceReport", False),
        ("prod/api tcp 80", "SourcesResult", False),
        ("10.16.0.13", "ObjectReport", True),
        ("sts/web", "ObjectReport", False),
        ("203.0.113.10", "WhoisResult", None),
    ],
)
def test_why_takes_a_pod_an_address_or_a_connection(
    demo: Cluster, line: str, result_type: str, ok: bool
) -> None:
    first, *rest = line.split()
    result = Why(first, tuple(rest)).run(demo)
    assert (type(result).__name__, result.ok) == (result_type, ok)


@pytest.mark.parametrize("typed", ["http://kube-dns.kube-system.svc/", "kube-dns.kube-system:53"])
def test_whois_takes_dns_names(demo: Cluster, typed: str) -> None:
    assert {owner.key for owner in Whois(typed).run(demo).owners} == {"svc/kube-system/kube-dns"}


@pytest.mark.parametrize("typed", ["svc/empty", "empty.default", "http://empty.default.svc.cluster.local"])
def test_changes_takes_the_names_of_a_service(demo: Cluster, typed: str) -> None:
    assert Changes(typed).run(demo).ok is False


@pytest.mark.parametrize("line", ["vsctl nosuch show", "drops --node nosuch", "changes svc/nosuch"])
def test_other_commands_reject_unknown_names(line: str) -> None:
    assert main(["--demo", *line.split()]) == 2


def test_the_host_of_a_url_is_in_the_namespace_of_the_client() -> None:
    request = parse_line("prod/db-0 http://web")
    assert (request.destination, request.hostname) == ("svc/prod/web", "web")


@pytest.mark.parametrize(("options", "status"), [("", 2), ("-n vpc2", 1)])
def test_an_address_of_two_vpcs_needs_a_namespace(options: str, status: int) -> None:
    assert main(["--demo", "why", "10.16.0.11", *options.split()]) == status


def test_a_field_selector_selects_pods(demo: Cluster) -> None:
    rows = Pods("~default/(client|web-0)", field_selector="spec.nodeName!=kube-ovn-worker2").run(demo).pods
    assert [row.name for row in rows] == ["client"]


def test_a_reply_to_the_physical_network_is_not_a_duplicate_address(demo: Cluster) -> None:
    answer = Why("kube-ovn-worker", ("web-0:8080",)).run(demo)
    assert "to the physical network" in answer.headline


@pytest.mark.parametrize(
    ("line", "ok"),
    [
        ("web-0 web-0.web.default:8080", False),
        ("web-0 web-0:8080", True),
        ("client web-1.web.default:8080", True),
    ],
)
def test_a_host_name_needs_dns(demo: Cluster, line: str, ok: bool) -> None:
    source, destination = line.split()
    result = Why(source, (destination,)).run(demo)
    assert result.ok is ok
    assert any(finding.key == "dns_lookup" for finding in result.findings) is not ok


def test_why_of_a_node_has_the_port_that_it_has_not_bound(demo: Cluster) -> None:
    result = Why("node/kube-ovn-worker2").run(demo)
    assert isinstance(result, ObjectReport) and result.ok is False
    assert [each.name for each in result.view.neighbours if each.severity == "critical"] == ["vpc2/tenant-b"]
    assert Why("node/kube-ovn-worker").run(demo).ok


def test_pods_prints_names_for_other_commands(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--demo", "pods", "-n", "vpc2", "--problems", "-o", "name"])
    assert capsys.readouterr().out == "vpc2/tenant-b\n"


@pytest.mark.parametrize("destination", ["nowhere/pod", "default/servr"])
def test_no_advice_follows_a_command(destination: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "trace", "node/nox", destination]) == 2
    assert capsys.readouterr().err.endswith("kubectl --context LIVE_CLUSTER get nodes\n")
