"""Connectivity tests from a file, on the bundled cluster."""

from __future__ import annotations

import json
import resource
import stat
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.paths.reach import connectivity
from ko_tui.backend.paths.reach.baseline import Baseline, summarize
from ko_tui.backend.paths.reach.connectivity import ConnectivityResult, WatchedTests, check_connectivity
from ko_tui.backend.paths.reach.connectivity_file import InvalidTestsError, parse_destination, parse_tests
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.reach.selection import EndpointSelector
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.cli.entry import main
from ko_tui.errors import KoError
from ko_tui.render.connectivity import failure_sentences
from tests.support.changed_model import changed_model
from tests.support.saved import ON_MODEL, open_model

POLICY = """
[[test]]
name = "Only clients connect to the API"
to = "prod/api-6b9f7 tcp 80"
allow = "default/role=client"
deny = ["default/*", "prod/*"]
skip = "default/underlay"
"""


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    found = open_model()
    yield found
    found.close()


def checked(model: Cluster, text: str) -> ConnectivityResult:
    (result,) = check_connectivity(model, parse_tests(text, "network.toml"))
    return result


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[test", "network.toml: "),
        ("[[tests]]\nto = 'a'", "network.toml:1: unknown key 'tests'. Begin each test with [[test]]."),
        ("# nothing", "network.toml has no tests."),
        ("[[test]]\nname = 'a'\nallow = '*'", "network.toml:1: the test 'a' has no destination."),
        ("[[test]]\nto = 'a/b'", "network.toml:1: the test 'a/b' has neither allow nor deny."),
        (
            "[[test]]\nto='a/b'\nallow='*'\n[[test]]\nto = 'a/b'\nalow = '*'",
            "network.toml:6: unknown key 'alow'.",
        ),
        (
            "[[test]]\nto = 'a/b'\nallow = 3",
            "network.toml:3: allow must be a quoted string or a list of them, not 3.",
        ),
        (
            "[[test]]\nto = 'a/b tcp'\nallow = '*'",
            "network.toml:2: to = 'a/b tcp': tcp needs a destination port.",
        ),
    ],
)
def test_a_mistake_in_the_file_is_named_with_its_line(text: str, said: str) -> None:
    with pytest.raises(InvalidTestsError) as raised:
        parse_tests(text, "network.toml")
    assert said in f"{raised.value.what} {raised.value.next_step}"


@pytest.mark.parametrize(
    ("text", "name", "packet"),
    [
        ("prod/api tcp 80", "prod/api", "tcp 80"),
        ("prod/api:80", "prod/api", "tcp 80"),
        ("svc/kube-system/kube-dns udp 53", "svc/kube-system/kube-dns", "udp 53"),
        ("svc/prod/api:http", "svc/prod/api", "tcp http"),
        ("prod/tier in (a,b) tcp 80", "prod/tier in (a,b)", "tcp 80"),
        ("8.8.8.8", "8.8.8.8", "icmp "),
        ("fd00::1", "fd00::1", "icmp "),
        ("[fd00::1]:443", "fd00::1", "tcp 443"),
    ],
)
def test_destinations_are_written_as_for_a_trace(text: str, name: str, packet: str) -> None:
    selected, request = parse_destination(text)
    assert selected == name
    assert f"{request.protocol} {request.dst_port or request.port_name or ''}" == packet


@pytest.mark.parametrize(
    ("text", "keys"),
    [
        ("default/client", {"default/client"}),
        ("default/web", {"default/web-0", "default/web-1"}),
        ("prod/api", {"prod/api-6b9f7"}),
        ("kube-system/coredns", {"kube-system/coredns-7d9c4-abcde", "kube-system/coredns-7d9c4-fghij"}),
        ("default/role=client", {"default/client"}),
        ("*/app in (api,db)", {"prod/api-6b9f7", "prod/db-0"}),
        ("prod/*", {"prod/api-6b9f7", "prod/db-0"}),
        ("default/multi@net1", {"default/multi@net1.default.ovn"}),
        ("default/vm1", {"default/virt-launcher-vm1-x7k2p"}),
        ("node//kube-ovn-worker", {"node//kube-ovn-worker"}),
    ],
)
def test_what_a_text_selects(model: Cluster, text: str, keys: set[str]) -> None:
    assert {end.key for end in EndpointSelector(model).select(text).endpoints} == keys


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("default/servr", "No running pod or workload is named default/servr. Did you mean default/server?"),
        ("prodd/*", "Namespace 'prodd' has no running pod. Did you mean prod?"),
        ("prod", "prod is a namespace. Use prod/* for all of its pods."),
        ("default/role=x", "No running pod matches default/role=x."),
        ("default/host-agent", "default/host-agent uses the network of its node. Use node//"),
        ("default/pending", "default/pending: Pending, no address yet."),
        ("node//x", "Node 'x' not found. Nodes: kube-ovn-control-plane"),
        ("svc/default/web", "A Service cannot send a packet."),
    ],
)
def test_what_does_not_exist_is_named_with_a_correction(model: Cluster, text: str, said: str) -> None:
    with pytest.raises(KoError) as raised:
        EndpointSelector(model).select(text)
    assert said in f"{raised.value.what} {raised.value.next_step}"


def test_the_most_exact_entry_counts(model: Cluster) -> None:
    result = checked(model, POLICY)
    assert result.passed is True
    assert result.paths > 5


def test_a_path_that_must_be_blocked_names_the_rule_that_allows_it(model: Cluster) -> None:
    result = checked(model, POLICY.replace("default/role=client", "default/server"))
    by_source = {path.reach.source.key: path for path in result.broken}
    assert by_source["default/client"].why.startswith(
        "NetworkPolicy prod/np1 allows it. Ingress rule 1 allows TCP 80"
    )
    assert by_source["default/server"].why.startswith(
        "NetworkPolicy prod/np1: Ingress rule 1 allows TCP 80 only from"
    )
    assert len(by_source) == 2


def test_each_ip_family_is_a_path_of_its_own(model: Cluster) -> None:
    text = '[[test]]\nto = "default/web-0 tcp 8080{}"\nallow = "default/dhcp-pod"\n'
    both = check_connectivity(model, parse_tests(text.format(" family=6") + text.format(""), "t.toml"))
    six, four = (result.broken[0] for result in both)
    assert "has no IPv6 address" in six.why and six.destination == "default/web-0 tcp 8080 family=6"
    assert "reply is lost" in four.why and four.destination == "default/web-0 tcp 8080"


@pytest.mark.parametrize(
    ("to", "blocked"),
    [("svc/default/web tcp 80", False), ("default/web-0 udp 53", False), ("default/web-0 tcp 8080", True)],
    ids=["two of three endpoints", "datagrams without a reply", "no handshake"],
)
def test_a_path_is_not_blocked_while_data_arrives(model: Cluster, to: str, blocked: bool) -> None:
    assert checked(model, f"[[test]]\nto = '{to}'\ndeny = 'default/dhcp-pod'").passed is blocked


def test_paths_that_leave_ovn_are_counted(model: Cluster) -> None:
    result = checked(model, "[[test]]\nto = ['8.8.8.8', 'default/server']\nallow = 'default/client'")
    assert (result.passed, result.paths, result.left) == (True, 2, 1)


def test_a_test_of_what_does_not_exist_is_unknown(model: Cluster) -> None:
    result = checked(model, POLICY.replace("default/role=client", "default/clint"))
    assert result.passed is None and result.error is not None
    assert result.error.what.startswith("network.toml:5: allow = 'default/clint': No running pod")


def test_a_policy_that_admits_too_many_is_found(model: Cluster) -> None:
    where = ("name=np1.prod.ingress.allow.IPv4.0",)
    (row,) = model.rows("sb", "Address_Set", ("_uuid",), where=where).value
    changed = changed_model(("sb", "Address_Set", str(row["_uuid"]), {"addresses": "10.16.0.0/16"}))
    result = checked(changed, POLICY)
    assert {path.reach.source.key for path in result.broken} >= {
        "default/server",
        "default/hostile",
        "prod/db-0",
    }
    assert all(not path.allowed for path in result.broken)


def test_a_screen_checks_again_when_the_file_or_the_flows_change(
    model: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connectivity, "_PAUSE_FACTOR", 0)
    file = tmp_path / "network.toml"
    file.write_text("[[test]]\nto = 'prod/api:80'\nallow = 'default/client'\n")
    watched = WatchedTests(str(file))
    first = watched.results(model)
    assert first[0].passed is True and watched.results(model) is first
    changed = changed_model(("sb", "Port_Binding", "client.default", {"chassis": ["set", []], "up": False}))
    assert watched.results(changed)[0].passed is False
    file.write_text("[[test]]\nto = 'prod/api:80'\ndeny = 'default/client'\n")
    assert watched.results(changed)[0].passed is True


def test_a_service_that_sends_to_other_pods_is_found(model: Cluster) -> None:
    text = "[[test]]\nto = '8.8.8.8'\nallow = 'default/client'\n[endpoints]\n'svc/default/web' = {}\n"
    tests = parse_tests(text.format("['default/web', 'default/client']"), "network.toml")
    assert [result.passed for result in check_connectivity(model, tests)] == [True, True]
    tests = parse_tests(text.format("'default/web'"), "network.toml")
    assert failure_sentences(check_connectivity(model, tests)[1]) == [
        "It also sends to default/client. Check its selector."
    ]
    (row,) = model.rows(
        "sb", "Load_Balancer", ("_uuid", "vips"), where=("name=cluster-tcp-loadbalancer",)
    ).value
    vips = [[vip, "" if vip == "10.96.0.100:80" else to] for vip, to in row["vips"].items() if vip[0] != "["]
    changed = changed_model(("sb", "Load_Balancer", str(row["_uuid"]), {"vips": ["map", vips]}))
    assert [result.passed for result in check_connectivity(changed, tests)] == [True, False]


def test_a_test_without_a_path_does_not_pass(model: Cluster) -> None:
    result = checked(model, "[[test]]\nto = 'default/client:80'\nallow = 'default/client'")
    assert result.passed is None and result.error is not None and "no path to check" in result.error.what


def test_a_port_that_a_service_does_not_have(model: Cluster) -> None:
    for port in (":8080", ":metrics", " udp 80", " icmp"):
        result = checked(model, f"[[test]]\nto = 'svc/default/web{port}'\nallow = 'default/client'")
        assert result.error is not None and "svc/default/web does not serve" in result.error.what, port
    assert checked(model, "[[test]]\nto = 'svc/kube-system/kube-dns:dns'\nallow = 'default/client'").passed


def test_the_command_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file, report = tmp_path / "network.toml", tmp_path / "report.xml"
    file.write_text(POLICY + "[[test]]\nname = 'web'\nto = 'svc/default/web'\ndeny = 'default/client'\n")
    assert main([ON_MODEL, "test", str(file), "--json", "--junit", str(report)]) == 1
    first, second = json.loads(capsys.readouterr().out)["tests"]
    assert first["passed"] is True and second["passed"] is False
    assert second["broken"][0]["why"] == "No policy blocks it."
    suite = ElementTree.parse(report).getroot()[0]
    assert (suite.get("tests"), suite.get("failures"), suite.get("errors")) == ("2", "1", "0")
    assert "default/client" in (suite[1][0].get("message") or "")


def test_a_file_that_cannot_be_written_whole_stays_as_it_was(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "network.toml"
    file.write_text("mine")
    file.chmod(0o640)
    words = [ON_MODEL, "test", str(file), "--write", "--force"]
    monkeypatch.setattr(
        "ko_tui.backend.commands.reach.check_query.make_baseline", lambda *_, **__: Baseline((), (), {}, {})
    )
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (10, limits[1]))  # as a disk that has room for 10 bytes
    try:
        assert main(words) == 2
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert "network.toml cannot be written: File too large" in capsys.readouterr().err
    assert file.read_text() == "mine" and [*tmp_path.iterdir()] == [file]
    assert main(words) == 0
    assert (
        file.read_text().startswith("# Connections that must be allowed or denied")
        and stat.S_IMODE(file.stat().st_mode) == 0o640
    )


def test_few_texts_describe_the_current_state() -> None:
    pods = [
        Endpoint("pod", f"{name}-{n}", namespace, workload=name)
        for namespace in "abc"
        for name in ("web", "db")
        for n in range(3)
    ]
    states = {pod.key: pod.namespace != "b" for pod in pods} | {
        "a/db-0": False,
        "a/db-1": False,
        "a/db-2": None,
    }
    lists = summarize(states, pods)._asdict()
    assert lists == {"allow": ("*",), "deny": ("a/db", "b/*"), "skip": ("a/db-2",)}


def test_a_path_ends_as_reach_tells(model: Cluster) -> None:
    ends = ("default/client", "default/server", "prod/db-0", "vpc2/tenant-a")
    passed = set()
    for to in (*ends, "prod/api-6b9f7"):
        known = {one.source.key: one for one in reach(model, parse_words(["everybody", to, "tcp", "80"]))}
        text = "".join(
            f"[[test]]\nto = '{to} tcp 80'\ndeny = '{source}'\n" for source in ends if source != to
        )
        for result in check_connectivity(model, parse_tests(text, "network.toml")):
            assert result.passed is not known[result.test.deny[0]].reached
            passed.add(result.passed)
    assert passed == {True, False}


def test_a_node_among_the_sources_of_a_service_leaves_the_pods_as_they_are(model: Cluster) -> None:
    text = '[[test]]\nto = "svc/default/web"\nallow = ["default/client", "node//kube-ovn-worker"]\n'
    (result,) = check_connectivity(model, parse_tests(text, "t.toml"))
    assert [path.reach.source.kind for path in result.unknown] == ["node"]
    assert "Traffic from a node" in result.unknown[0].why
