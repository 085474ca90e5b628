"""Who reaches a destination, on the bundled cluster."""

import json
from contextlib import closing
from unittest import mock

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS, Cancel
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.network.gateways import pods as nat_gateway
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.faults import FlowEnd
from ko_tui.backend.paths.reach import reachability as tracing
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.reach.renaming import renamed
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace import gateway
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.cli.entry import main
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.nat_rules import NatRule
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import tr
from tests.support.changed_model import Change, changed_model
from tests.support.saved import ON_MODEL
from tests.support.sources import reach_all, reach_from


def reached(model: Cluster, words: str) -> dict[str, ConnectionSummary]:
    return reach_all(model, parse_words(["everybody", *words.split()]))


def test_a_pod_sends_by_its_nic_in_the_receiver_s_subnet(model: Cluster) -> None:
    found = reached(model, "default/multi-peer@net1 icmp")
    assert found["default/multi"].works is True and found["default/client"].works is None
    result = trace_request(model, parse_words(["default/multi", "10.20.0.6", "icmp"]))
    assert result.plan.source.key.startswith("default/multi@net1") and result.explained.arrives


def test_an_unused_policy_for_the_pods_of_a_node_is_named(model: Cluster) -> None:
    match = "ip4.src == $ovn.default.kube.ovn.worker_ip4"
    rows = model.rows("sb", "Logical_Flow", ("_uuid", "match")).value
    (policy,) = (str(row["_uuid"]) for row in rows if row["match"] == match)
    found = reached(changed_model(("sb", "Logical_Flow", policy, {"match": "0"})), "8.8.8.8 icmp")[
        "default/server"
    ]
    assert (found.works, found.key) == (False, "unused_policy")


def test_a_virtual_address_that_only_port_security_has_gets_no_policy_of_the_node() -> None:
    changed = changed_model(("sb", "Port_Binding", "client.default", {"port_security": ["set", []]}))
    words = ["default/client", "8.8.8.8", "icmp", "src-ip=10.16.0.99"]
    explained = trace_request(changed, parse_words(words)).explained
    told = "No policy of router ovn-cluster sends packets from 10.16.0.99 to kube-ovn-worker: "
    assert explained.headline.startswith(told)


def test_a_pod_that_its_port_group_lacks_is_named() -> None:
    addresses = {"addresses": ["set", ["10.16.0.10", "10.16.0.31"]]}
    changed = changed_model(("sb", "Address_Set", "ovn.default.kube.ovn.worker_ip4", addresses))
    found = reached(changed, "8.8.8.8 icmp")
    assert found["default/client"].key == "leaves" and found["default/server"].key == "not_in_group"
    assert (
        found["default/server"].works is False
        and "ovn.default.kube.ovn.worker," in found["default/server"].why
    )
    explained = trace_request(changed, parse_words(["default/server", "8.8.8.8", "icmp"])).explained
    assert (
        explained.headline == found["default/server"].why and "kube-ovn-controller" in explained.next_steps[0]
    )


@pytest.mark.parametrize(("hop", "verdict"), [("100.64.0.2", "leaves"), ("100.64.0.99", "stops_some")])
def test_a_route_with_several_next_hops_is_judged_by_all(model: Cluster, hop: str, verdict: str) -> None:
    """The policy for pods of a node selects between two next hops."""
    flows = {str(row["match"]): row for row in model.rows("sb", "Logical_Flow").value}

    def changed(group: str, match: str, actions: str, stage: str, table: int) -> Change:
        row = flows[f"ip4.src == ${group}.kube.ovn.worker_ip4"]
        ids = ["map", [["stage-name", stage]]]
        columns = {"match": match, "actions": actions, "table_id": table, "external_ids": ids}
        return "sb", "Logical_Flow", str(row["_uuid"]), columns

    policy = flows["ip4.src == $ovn.default.kube.ovn.worker_ip4"]
    select, way = "reg8[0..15] = 1; reg8[16..31] = select(1, 2);", str(policy["actions"])
    members = [
        changed(group, f"reg8[0..15] == 1 && reg8[16..31] == {number}", actions, "lr_in_policy_ecmp", 16)
        for number, group, actions in (
            (1, "dhcp.net", way),
            (2, "attach.net", way.replace("100.64.0.3", hop)),
        )
    ]
    both = changed_model(changed("ovn.default", str(policy["match"]), select, "lr_in_policy", 15), *members)
    found = reached(both, "8.8.8.8 icmp")["default/server"]
    explained = trace_request(both, parse_words(["default/server", "8.8.8.8", "icmp"])).explained
    assert explained.effect == verdict and found.works is (verdict != "stops_some")
    if verdict == "stops_some":
        assert found.key == "next_hops" and found.why == explained.headline
        assert explained.headline.startswith(
            "Arrives via only 1 of 2 ECMP next hops: No port has 100.64.0.99"
        )
        chosen = parse_words(["default/server", "8.8.8.8", "icmp", "select-id=1"])
        assert trace_request(both, chosen).explained.effect == "leaves"
    else:
        assert "The route has 2 ECMP next hops; the trace shows one." in explained.notes


def test_a_source_without_a_port_does_not_end_the_others() -> None:
    model = changed_model(("sb", "Port_Binding", "server.default", {"logical_port": "another"}))
    found = reached(model, "prod/api-6b9f7 tcp 80")
    assert found["default/client"].works is True
    assert found["default/server"].works is False
    assert found["default/server"].why == "It has no logical port in OVN."


@pytest.mark.parametrize(
    "packet",
    [
        "prod/api-6b9f7 tcp 80",
        "svc/default/web tcp 80",
        "8.8.8.8 icmp",
        "default/multi-peer@net1.default.ovn tcp 80",  # also from the pod itself, by its other NIC
    ],
)
def test_sources_that_are_alike_are_told_as_if_traced(
    model: Cluster, packet: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    each = reached(model, packet)
    monkeypatch.setattr(tracing, "MIN_SOURCES_TO_GROUP", 0)
    assert reached(model, packet) == each


def test_a_gateway_may_translate_only_some(model: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    pod = model.source.get(PODS, "default", "host-agent")  # a gateway is not one of its own clients
    rules = [NatRule("POSTROUTING", {"-s": "10.16.0.0/28"}, "SNAT", ("203.0.113.9",))]
    monkeypatch.setattr(gateway, "gateway_behind", lambda *_: ("VpcNatGateway", pod))
    monkeypatch.setattr(nat_gateway, "read_nat_rules", lambda *_: rules)
    each = reached(model, "8.8.8.8 icmp")
    assert (
        each["default/server"].key == "gateway_unread"
        and "no SNAT rule for 10.16.0.20" in each["prod/api-6b9f7"].why
    )
    monkeypatch.setattr(tracing, "MIN_SOURCES_TO_GROUP", 0)
    assert reached(model, "8.8.8.8 icmp") == each


def test_the_name_in_a_reason_is_the_source_s_own() -> None:
    one = Endpoint("pod", "a", "ns", ips=("10.0.0.1",), lsp="a.ns")
    other = Endpoint("pod", "b", "ns", ips=("10.0.0.10",), lsp="b.ns")
    why = tr("Port {port} may not send from {address}.", port="a.ns", address="10.0.0.1")
    known = ConnectionSummary(
        Outcome.FAILS,
        FlowEnd(Reason.PORT_SECURITY, why, Effect.STOPS),
        why,
        cause=ObjectRef("Pod", "a", namespace="ns"),
    )
    seen = renamed(known, (one, other))
    assert seen.why == "Port b.ns may not send from 10.0.0.10."
    assert seen.cause is not None and seen.cause.path == "ns/b"


def test_what_is_outside_is_not_judged_by_what_answers_there(model: Cluster) -> None:
    found = reached(model, "8.8.8.8 icmp")
    assert found["default/client"].outcome is Outcome.ALLOWED and found["default/client"].key == "leaves"
    assert found["default/web-0"].outcome is Outcome.ALLOWED, "its next hop need not be resolved yet"
    assert found["vpc2/tenant-a"].works is False


def test_it_stops_when_it_is_cancelled(model: Cluster) -> None:
    cancel = Cancel()
    request = parse_words(["everybody", "default/server", "icmp"])
    seen: list[tuple[int, int]] = []

    def progress(done: int, count: int) -> None:
        seen.append((done, count))
        cancel.cancel()

    assert len(reach(model, request, cancel=cancel, on_progress=progress)) <= 1
    assert seen[0][0] == 0 and seen[0][1] > 10


def test_a_ping_is_called_one_and_vpcs_with_the_same_addresses_are_not_to_be_peered(
    capsys: pytest.CaptureFixture[str],
) -> None:
    main([ON_MODEL, "trace", "vpc2/tenant-a", "default/web-0"])
    assert "no port given: this is a ping. To test a port, add it: tcp 8080" in capsys.readouterr().err
    main([ON_MODEL, "trace", "vpc2/tenant-a", "prod/db-0"])
    assert "add it: tcp 5432" in capsys.readouterr().err, "what its security group allows"
    main([ON_MODEL, "trace", "default/client", "vpc2/tenant-a", "icmp"])
    said = capsys.readouterr()
    assert "These overlap and cannot be peered" in said.out and "ping" not in said.err


def test_sources_have_the_names_of_the_list_of_pods(capsys: pytest.CaptureFixture[str]) -> None:
    main([ON_MODEL, "why", "default/client", "icmp", "--all"])
    printed = capsys.readouterr().out
    assert "default/vm1" in printed and "default/multi@net1" in printed
    assert "virt-launcher" not in printed and "net1.default.ovn" not in printed


def test_a_trace_has_the_key_of_a_lost_reply(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "trace", "default/dhcp-pod", "default/web-0", "tcp", "80", "--json"]) == 1
    found = json.loads(capsys.readouterr().out)
    assert found["reason"] == "reply_lost" and "Reply lost" in found["headline"]
    assert main([ON_MODEL, "trace", "default/dhcp-pod", "default/web-0", "tcp", "80"]) == 1
    assert not {"✔", "+"} & {capsys.readouterr().out[0]}


def test_one_reason_is_one_sentence_for_all(model: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    found = reached(model, "fd00:10:96::64 tcp 80")
    without = {one.why for key, one in found.items() if not find_endpoint(model, key, "").ip(6)}
    assert without == {"The sender has no address in the same IP family as svc/default/web (fd00:10:96::64)."}
    assert found["prod/db-0"].why == "SecurityGroup sg1 allows egress only for IPv4 to 0.0.0.0/0."
    outside = reached(model, "8.8.8.8 tcp 443")
    assert outside["default/web-0"].why == outside["default/client"].why != ""
    main([ON_MODEL, "why", "8.8.8.8", "tcp", "443"])
    assert "  No route.\n" in capsys.readouterr().out


@pytest.mark.parametrize("packet", ["10.16.0.1 icmp", "prod/api-6b9f7 tcp 81", "default/server tcp 80"])
def test_sources_with_the_same_ending_share_a_trace(
    model: Cluster, packet: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tracing, "MIN_SOURCES_TO_GROUP", 0)
    with mock.patch.object(
        DestinationTracer, "trace", autospec=True, side_effect=DestinationTracer.trace
    ) as trace:
        results = reach(model, parse_words(["everybody", *packet.split()]))
    in_subnet = [source for source, _ in results if source.switch == "ovn-default"]
    assert sum(call.args[1] in in_subnet for call in trace.call_args_list) <= len(in_subnet) / 2


@pytest.mark.parametrize("address", ["10.16.0.200", "fd00:10:16::c8"])
def test_an_address_that_a_pod_may_have_added_is_not_checked(address: str) -> None:
    assert main(["--demo", "trace", "default/client", address, "tcp", "80"]) == 3
    with closing(open_session(SessionOptions(demo=True))) as demo:
        assert reach_from(demo, "default/client", address, "tcp", "80").works is None


def test_tcp_needs_a_port() -> None:
    assert main([ON_MODEL, "why", "default/server", "tcp"]) == 2
