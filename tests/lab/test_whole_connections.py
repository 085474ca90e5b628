"""``why POD`` and ``status`` notice losses that the logical flows do not have."""

import re
import threading
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest import mock

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.source import ApiUnavailableError
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.status import followed
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.overview import read_changes, read_overview
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.nodes import foreign_flows
from ko_tui.backend.paths.trace import ofproto, outdated
from ko_tui.render.status.model import StatusModel
from tests.lab.sessions import opened_session
from tests.support.faults.making import at
from tests.support.generated_faults.grades import Answer
from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.states import run_json
from tests.support.lab.pingers import Pingers
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab_connections import CLIENT, DNS, NODE, POD, SERVER, UNDO_ACLS, changed, connects
from tests.support.tapes.handles import on_tape

pytestmark = [pytest.mark.lab, pytest.mark.early]
FLOW = "br-int table=0,priority=500,udp,tp_dst=53"
MISDIRECT = f"{NODE}: ovs-ofctl add-flow {FLOW},actions=output:ovn0"  # no drop counter shows it
REDIRECT = f"{NODE}: ovs-ofctl --strict del-flows {FLOW}"


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    with ConnectedLab() as running:
        yield running


@pytest.fixture(scope="module")
def pingers(lab: RunningLab) -> Pingers:
    return on_tape(Pingers)(lab)


@pytest.fixture(autouse=True)
def _recent_pings(pingers: Pingers) -> None:
    until(lambda: not pingers.run_round(), "all pings to pass")


def alarms(lab: RunningLab, *words: str) -> list[tuple[str, str]]:
    findings = run_json(lab, *words).document["findings"]
    return [(item["key"], item["facts"].get("reason")) for item in findings if item["severity"] != "info"]


@pytest.mark.taped
def test_a_healthy_cluster_delivers_them(lab: RunningLab) -> None:
    steps = [step["facts"] for step in run_json(lab, "why", CLIENT).document["checks"]]
    outcomes = {step["target"]: step["outcome"] for step in steps if "target" in step}
    assert outcomes == dict.fromkeys(("gateway", "dns", "api", "outside"), "allowed")
    status = run_json(lab, "status").document
    assert [each["outcome"] for each in status["connections"]["followed"]] == [
        "allowed"
    ] * 3  # to one server each
    assert re.search(r"routes checked in 3 of \d+ pods", status["headline"])


@pytest.mark.taped
def test_a_tunnel_without_real_packets_is_only_allowed(lab: RunningLab, pingers: Pingers) -> None:
    pingers.clear_logs()
    answer = run_json(lab, "why", CLIENT)
    assert (answer.status, outcomes_of(answer, "dns")) == (0, ["allowed"])


def outcomes_of(answer: Answer, target: str) -> list[str]:
    steps = (step["facts"] for step in answer.document["checks"])
    return [step.get("outcome") for step in steps if step.get("target") == target]


def pods_by_dns(lab: RunningLab, *words: str) -> defaultdict[str, set[str]]:
    """Return the pods with each outcome of DNS."""
    pods = defaultdict[str, set[str]](set)
    for row in run_json(lab, "pods", *words).document["pods"]:
        pods[row["outcomes"].get("dns")].add(row["key"])
    return pods


@pytest.mark.taped
def test_a_loss_in_a_dns_pod_leaves_none_of_its_clients_allowed(lab: RunningLab) -> None:
    server = "kube-system/coredns-7d9c4-fghij"
    with changed(lab, f"{server}: iptables -A INPUT -p udp --dport 53 -j DROP", f"{server}: iptables -F"):
        (loss,) = (
            item for item in run_json(lab, "status").document["findings"] if item["key"] == "unreachable.dns"
        )
        assert "may be affected" in loss["effect"]
        pods = pods_by_dns(lab)
        assert (pods["fails"], pods["allowed"]) == (set(loss["facts"]["objects"]), set())


def source_outcomes(lab: RunningLab, *words: str) -> tuple[int, dict[str, str]]:
    answer = run_json(lab, "why", *words)
    pods = (row for row in answer.document["sources"] if row["source"] in (CLIENT, "default/client"))
    return answer.status, {row["source"]: row["outcome"] for row in pods}


@pytest.mark.taped
def test_no_source_is_allowed_to_a_port_without_a_listener(lab: RunningLab) -> None:
    assert not connects(lab, "10.16.0.13 tcp 8008")
    status, outcomes = source_outcomes(lab, f"{SERVER}:8008")
    assert status == 1 and set(outcomes.values()) <= {"fails", "not_checked"}
    assert set(source_outcomes(lab, f"{SERVER}:8080")[1].values()) <= {"allowed", "delivered"}


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("service", "server", "program", "port"),
    [
        ("kube-system/kube-dns", "kube-system/coredns-7d9c4-abcde", "iptables", "TCP 53 (IPv4)"),
        ("default/web", SERVER, "ip6tables", "TCP 80 (IPv6)"),
    ],
)
def test_each_port_of_a_service_is_followed(
    lab: RunningLab, service: str, server: str, program: str, port: str
) -> None:
    assert run_json(lab, "why", f"svc/{service}").status == 0
    with changed(
        lab, f"{server}: {program} -A INPUT -p tcp ! --dport 9153 -j DROP", f"{server}: {program} -F"
    ):
        answer = run_json(lab, "why", f"svc/{service}")
    failing = [row["port"] for row in answer.document["other_ports"] if row["outcome"] == "fails"]
    assert (answer.status, failing) == (1, [port])


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", ["status", f"why {CLIENT}", f"trace {CLIENT} {DNS}"])
def test_the_route_of_a_pod_outranks_its_gateway_annotation(lab: RunningLab, line: str) -> None:
    namespace, name = CLIENT.split("/")
    key = "ovn.kubernetes.io/gateway"
    before = lab.get("Pod", name, namespace)["metadata"]["annotations"][key]

    def annotate(value: str) -> None:
        lab.patch("Pod", name, namespace, lambda item: item["metadata"]["annotations"].update({key: value}))

    annotate(before.replace("10.16.0.1", "10.16.0.254"))
    try:
        assert connects(lab, DNS, attempts=3)
        answer = run_json(lab, *line.split())
        assert answer.status == 0 or not line.startswith("trace")
        alarming = (item["key"] for item in answer.document["findings"] if item["severity"] != "info")
        assert not [key for key in alarming if key.startswith(("connection.", "unreachable."))]
    finally:
        annotate(before)


def test_the_selected_pod_is_read_inside(lab: RunningLab) -> None:
    with opened_session(lab, is_long_lived=True) as session:
        survey = PodSurvey()

        def outcome() -> Outcome | None:
            return survey.cells()[CLIENT].cells["dns"].outcome

        with changed(lab, f"{CLIENT}: iptables -A OUTPUT -j DROP", f"{CLIENT}: iptables -F"):
            survey.read_all(session)
            assert outcome() is Outcome.ALLOWED
            survey.selected = [find_endpoint(session, CLIENT, "")]
            until(
                lambda: survey.read_connections(session) or outcome() is Outcome.FAILS, "the loss in the cell"
            )


@pytest.mark.taped
def test_a_loss_of_the_sample_alone_is_not_spread(lab: RunningLab, pingers: Pingers) -> None:
    pinger = next(pod for pod in pingers.pods() if pod["spec"]["nodeName"] == NODE)
    rule = f"{FLOW},nw_src={pinger['status']['podIP']}"
    with changed(lab, MISDIRECT.replace(FLOW, rule), REDIRECT.replace(FLOW, rule)):
        assert pods_by_dns(lab)["fails"] == {f"kube-system/{pinger['metadata']['name']}"}


def test_an_outage_of_the_api_server_is_not_blamed_on_nodes(lab: RunningLab) -> None:
    def fail(*_: object) -> None:
        stack.enter_context(lab.faults.active("http_status", code=503))

    with opened_session(lab) as session:
        cluster = Cluster(session.source, SessionOptions(), audit=fail)
        with ExitStack() as stack, pytest.raises(ApiUnavailableError):
            collect_health(cluster)


@pytest.mark.taped
def test_a_flow_that_has_gone_with_its_row_is_not_foreign(lab: RunningLab) -> None:
    look_up = foreign_flows.flow_rows

    def remove_and_look_up(*arguments: Any) -> Any:
        at(lab, REDIRECT)
        return look_up(*arguments)

    add = f"{NODE}: ovs-ofctl add-flow {FLOW},cookie=0x1234,actions=drop"
    with (
        changed(lab, add, REDIRECT),
        opened_session(lab) as session,
    ):

        def problems() -> list[object]:
            session.forget()
            with fresh_facts(), session.question():
                return [
                    *foreign_flows.check_cookies(
                        Model(session, is_fresh=True), foreign_flows.NodeDrops(NODE, NODE)
                    )
                ]

        assert not connects(lab, DNS)
        until(problems, "the counter of the flow")
        with mock.patch.object(foreign_flows, "flow_rows", remove_and_look_up):
            assert not problems()


@pytest.mark.taped
def test_a_flow_whose_row_is_newer_than_the_copy_is_not_foreign(lab: RunningLab) -> None:
    with opened_session(lab) as session, session.question():
        session.database("sb")
        with changed(lab, "nb: lsp-add ovn-default new", "nb: lsp-del new"):
            cookie = lab.cluster.sbctl("get", "Port_Binding", "new", "_uuid")[:8]
            with changed(lab, f"{NODE}: ovs-ofctl add-flow {FLOW},cookie=0x{cookie},actions=drop", REDIRECT):
                assert not connects(lab, DNS)
                dump = f"{NODE}: ovs-ofctl dump-flows br-int table=0,cookie=0x{cookie}/-1"
                until(lambda: "n_packets=0," not in at(lab, dump), "the counter of the flow")
                assert not [*foreign_flows.check_cookies(Model(session), foreign_flows.NodeDrops(NODE, NODE))]


@pytest.mark.taped
def test_a_loss_between_the_nodes(lab: RunningLab, pingers: Pingers) -> None:
    table = "table bridge loss { chain main { type filter hook forward priority 0; udp dport 6081 drop; }; }"
    with changed(lab, f"wire: echo '{table}' | nft -f -", "wire: nft delete table bridge loss"):
        assert pingers.run_round() and not connects(lab, DNS)
        findings = {item["key"]: item for item in run_json(lab, "why", CLIENT).document["findings"]}
        assert run_json(lab, "pods", CLIENT).status != 0
    assert "pinger.isolated" in findings and "UDP 6081" in findings["between_nodes"]["title"]


@pytest.mark.taped
def test_an_unread_name_server_is_not_checked(lab: RunningLab, pingers: Pingers) -> None:
    pinger = next(pod for pod in pingers.pods() if pod["spec"]["nodeName"] == NODE)
    file = lab.made_pods.resolv_conf(lab.server.controllers.sandbox(pinger))
    with changed(lab, f"{NODE}: mv {file} {file}.old", f"{NODE}: mv {file}.old {file}"):
        assert alarms(lab, "why", CLIENT) == [("pod.resolver", None)]


@pytest.mark.taped
def test_a_mounted_resolv_conf_is_not_checked(lab: RunningLab) -> None:
    mounts = [{"name": "dns", "mountPath": "/etc/resolv.conf", "subPath": "resolv.conf"}]
    lab.patch("Pod", "web-1", "default", lambda pod: pod["spec"]["containers"][0].update(volumeMounts=mounts))
    try:
        assert alarms(lab, "why", "default/web-1") == [("pod.resolver", None)]
    finally:
        lab.patch("Pod", "web-1", "default", lambda pod: pod["spec"]["containers"][0].update(volumeMounts=[]))


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("engine", ["local", "ovn-trace"])
@pytest.mark.parametrize("hops", [(3, 4), (4, 3)])
def test_equal_priorities_are_no_fault_of_a_node(lab: RunningLab, engine: str, hops: tuple[int, int]) -> None:
    policies = (
        f"lr-policy-add ovn-cluster 32000 ip4.dst==198.51.100.0/{length} reroute 100.64.0.{hop}"
        for length, hop in zip((24, 25), hops, strict=True)
    )
    with changed(lab, f"nb: {' -- '.join(policies)}", "nb: lr-policy-del ovn-cluster 32000"):
        for source in (CLIENT, "default/web-1"):
            keys = dict(alarms(lab, "trace", source, "198.51.100.7", "icmp", "--ovs", "--engine", engine))
            assert "node_differs" not in keys


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("pod", "server", "target", "outcomes"),
    [
        ("multi-peer", "169.254.20.10", "dns", ["allowed"]),
        ("multi-peer", "198.51.100.53", "dns", ["allowed"]),
        ("multi-peer", "2001:db8::53", "dns", []),
        ("underlay", "", "gateway", [None]),
    ],
)
def test_a_target_outside_the_cluster_is_not_delivered(
    lab: RunningLab, pod: str, server: str, target: str, outcomes: list[str]
) -> None:
    if server:
        settings = {"dnsPolicy": "None", "dnsConfig": {"nameservers": [server]}}
        lab.patch("Pod", pod, "default", lambda item: item["spec"].update(settings))
    assert outcomes_of(run_json(lab, "why", f"default/{pod}"), target) == outcomes


@contextmanager
def changed_before_openflow(lab: RunningLab, change: str, undo: str) -> Iterator[None]:
    """Make a change after the logical trace of a DNS query, and before its first ofproto/trace."""
    run = ofproto._Tracer._run
    lock = threading.Lock()
    pending = [changed(lab, change, undo)]

    def change_and_run(tracer: Any, node: str, argv: tuple[str, ...]) -> Any:
        with lock:
            if pending and "dst=53" in argv[-1]:
                stack.enter_context(pending.pop())
        return run(tracer, node, argv)

    with ExitStack() as stack, mock.patch.object(ofproto._Tracer, "_run", change_and_run):
        yield
    assert not pending


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line", [f"why {CLIENT}", f"trace {CLIENT} {DNS}", f"trace {CLIENT} {DNS} --ovs", "status"]
)
def test_a_change_during_the_trace_is_no_fault_of_a_node(lab: RunningLab, line: str) -> None:
    balancer = "ovn-default cluster-udp-loadbalancer"
    with changed_before_openflow(lab, f"nb: ls-lb-del {balancer}", f"nb: ls-lb-add {balancer}"):
        answer = run_json(lab, *line.split())
    assert "node_differs" not in str(answer.document)
    if line != "status":
        assert answer.status == 3 and "changed in the SB database" in str(answer.document)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line", [f"trace {CLIENT} {DNS}", f"follow {CLIENT} {SERVER} udp 53 --probe --allow-write --yes {CLIENT}"]
)
@pytest.mark.parametrize("catches_up", [False, True])
def test_a_node_that_catches_up_is_not_blamed(lab: RunningLab, line: str, catches_up: bool) -> None:
    repeat = outdated._why_not_repeated

    def catch_up_and_repeat(*arguments: Any) -> str:
        if catches_up:
            at(lab, REDIRECT)
        return repeat(*arguments)

    old_flow = MISDIRECT.replace("table=0", "cookie=0x1234,table=0")
    with (
        changed(lab, old_flow, REDIRECT),
        mock.patch.object(outdated, "_why_not_repeated", catch_up_and_repeat),
    ):
        answer = run_json(lab, *line.split())
    assert ("a node changed the OpenFlow" in str(answer.document)) is catches_up
    findings = answer.document["findings"]
    assert (
        any(item["key"] == "node_differs" or "table" in item["facts"] for item in findings) is not catches_up
    )


def test_an_unrelated_change_hides_no_difference(lab: RunningLab) -> None:
    with_cookie = MISDIRECT.replace("table=0", "cookie=0x1234,table=0")  # like an old flow of OVN
    port = "nb: lsp-add ovn-default new -- lsp-set-addresses new '02:00:00:00:00:09 10.16.9.9'"
    with changed(lab, with_cookie, REDIRECT), changed_before_openflow(lab, port, "nb: lsp-del new"):
        assert alarms(lab, "why", CLIENT) == [("connection.dns", "node_differs")]


@pytest.mark.taped
def test_an_acl_on_established_connections(lab: RunningLab) -> None:
    acl = "nb: acl-add ovn-default to-lport 1500 'tcp.dst == 8080 && ct.est' drop"
    assert connects(lab, POD)
    with changed(lab, acl, UNDO_ACLS):
        assert not connects(lab, POD)
        assert run_json(lab, "trace", CLIENT, *POD.split()).status == 1


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("place", "rules", "keys"),
    [
        (CLIENT, "iptables -A OUTPUT -p udp -j DROP", {"dns"}),
        (CLIENT, "ip6tables -A OUTPUT -p icmpv6 --icmpv6-type echo-request -j DROP", {"gateway"}),
        (NODE, "iptables -A FORWARD -i ovn0 -j DROP", {"outside"}),
        (CLIENT, "iptables -A OUTPUT -p icmp -j DROP; iptables -A OUTPUT -p udp -j DROP", {"gateway", "dns"}),
    ],
)
def test_each_rule_of_a_firewall_is_a_cause(lab: RunningLab, place: str, rules: str, keys: set[str]) -> None:
    with changed(lab, f"{place}: {rules}", f"{place}: {rules.replace('-A', '-D')}"):
        found = alarms(lab, "why", CLIENT)
    assert sorted(found) == [(f"connection.{key}", "kernel.firewall") for key in sorted(keys)]


@pytest.mark.taped
def test_status_finds_openflow_that_differs(lab: RunningLab) -> None:
    with changed(lab, MISDIRECT, REDIRECT):
        assert not connects(lab, DNS)
        assert alarms(lab, "status") == [("unreachable.dns", "node_differs")]


@pytest.mark.taped
def test_the_probe_finds_what_cannot_be_read(lab: RunningLab) -> None:
    rule = "INPUT -p udp -m u32 --u32 0=0:0xffffffff -j DROP"
    with changed(lab, f"{CLIENT}: iptables -A {rule}", f"{CLIENT}: iptables -D {rule}"):
        assert run_json(lab, "why", CLIENT).status == 3
        assert "connection.dns" in dict(alarms(lab, "why", CLIENT, "--probe"))


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("pod", [SERVER, "kube-system/coredns-7d9c4-abcde"], ids=["a client", "itself"])
def test_a_single_pod_is_sampled_against_each_dns_pod(lab: RunningLab, pod: str) -> None:
    server = "kube-system/coredns-7d9c4-abcde"
    with changed(lab, f"{server}: iptables -A INPUT -p udp --dport 53 -j DROP", f"{server}: iptables -F"):
        document = run_json(lab, "pods", pod).document
    assert "connection.dns" in [item["key"] for item in document["findings"]]
    assert [row["outcomes"]["dns"] for row in document["pods"]] == ["fails"]


def test_a_repeated_status_keeps_a_loss_until_it_ends(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(followed, "FAILURE_SECONDS", 0)
    server = "kube-system/coredns-7d9c4-abcde"
    with opened_session(lab, is_long_lived=True) as session:

        def has_loss() -> bool:
            with fresh_facts():
                return any(finding.key == "unreachable.dns" for finding in Status().run(session).findings)

        with changed(lab, f"{server}: iptables -A INPUT -p udp -j DROP", f"{server}: iptables -F"):
            assert [has_loss(), has_loss(), has_loss()] == [True] * 3
            with lab.faults.active("http_status", command="ofproto/trace", code=403):
                assert has_loss()
        until(lambda: not has_loss(), "the cached outputs of the node to expire", 120)


NO_OPENFLOW = {"kind": "http_status", "command": "ofproto/trace", "code": 403}
NO_ADDRESSES = {"kind": "no_status", "command": "nsenter .* ip addr show"}


# A failed exec has no tape: which other reads share it depends on the order of threads.
@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("line", "fault"),
    [
        *((line, NO_OPENFLOW) for line in ("status", "pods", f"pods {CLIENT}", f"why {CLIENT}")),
        *((line, NO_ADDRESSES) for line in ("status", f"pods {CLIENT}", f"trace {CLIENT} 10.16.0.1")),
        (f"why {CLIENT}", {"kind": "http_status", "command": "nsenter", "code": 403}),
        pytest.param(
            f"why {CLIENT}",
            {"kind": "http_status", "path": "endpointslices", "code": 500},
            marks=pytest.mark.taped,
        ),
    ],
)
def test_no_command_passes_with_an_unread_step(lab: RunningLab, line: str, fault: dict[str, Any]) -> None:
    with lab.faults.active(**fault):
        assert run_json(lab, *line.split()).status == 3


def test_a_wrong_tunnel_address_is_counted_and_listed(lab: RunningLab) -> None:
    address = lab.shell(NODE, "ovs-vsctl get Open_vSwitch . external_ids:ovn-encap-ip").stdout.strip()
    setting = f"{NODE}: ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip="
    with opened_session(lab, is_long_lived=True) as session:
        model = StatusModel(read_overview(session))
        read_changes(session)

        def is_counted() -> bool:
            model.add(read_overview(session))
            return model.figures()[-1].state in ("warning", "critical")

        with changed(lab, f"{setting}172.18.0.99", f"{setting}{address}"):
            until(is_counted, "the figure of the nodes")
            until(
                lambda: any("172.18.0.99" in str(item.parts) for item in read_changes(session).listed),
                "the change",
            )
