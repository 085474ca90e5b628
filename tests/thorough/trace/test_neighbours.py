"""The MAC address of a neighbour: of a virtual address, and with a southbound database alone."""

import zipfile
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.cli.entry import main
from tests.support.changed_model import changed_model
from tests.support.saved import MODEL_FILE, open_model
from tests.support.sources import reach_all, reach_from

VIP = "default/client 10.16.0.50 tcp 80"


def with_vip(parent: list[Any] | str) -> Cluster:
    """Make a Kube-OVN Vip of a port: 10.16.0.50 for web-0 and web-1."""
    options = ["map", [["virtual-ip", "10.16.0.50"], ["virtual-parents", "web-0.default,web-1.default"]]]
    columns = {"type": "virtual", "mac": ["set", []], "options": options, "virtual_parent": parent}
    return changed_model(("sb", "Port_Binding", "hostile.default", columns))


def test_a_packet_to_a_virtual_address_goes_to_the_port_that_has_claimed_it() -> None:
    session = with_vip("web-1.default")
    plan = prepare_trace(session, parse_line(VIP))
    assert plan.packet.eth_dst == "00:00:00:9d:fb:8b"
    reason = next(reason for reason in plan.reasons if reason.field == "dst MAC")
    assert reason.why == "10.16.0.50 is a virtual address; web-1.default has it now."


def test_a_virtual_address_that_no_port_has_claimed_names_those_that_may() -> None:
    with pytest.raises(NoDestinationMacError) as caught:
        prepare_trace(with_vip(["set", []]), parse_line(VIP))
    assert caught.value.what == "No port has claimed the virtual address 10.16.0.50 (hostile.default)."
    assert "web-0.default, web-1.default" in caught.value.next_step


@pytest.mark.parametrize(
    ("line", "key"),
    [
        ("default/underlay svc/default/web tcp 8080", "not_served"),
        ("default/underlay vpc2/tenant-b tcp 80", "other_vpc"),
        ("vpc2/tenant-a default/web-0 tcp 80", "other_vpc"),
        ("default/underlay default/completed tcp 80", "ended"),
    ],
)
def test_facts_of_the_ends_need_no_mac_address(line: str, key: str) -> None:
    session = changed_model()
    diagnosis = trace_request(session, parse_line(line)).diagnosis
    found = reach_from(session, *line.split())
    assert (diagnosis.reason_key, found.key) == (key, key)
    assert (found.works, found.why) == (False, diagnosis.headline)


def test_a_look_at_what_is_learned_leaves_the_packet_as_it_is() -> None:
    session = open_model()
    result = trace_request(session, parse_line("default/server 10.16.0.1 arp-reply"))
    (step,) = [one for one in result.explained.stages if one.stage.name == "lr_in_lookup_neighbor"]
    assert "eth.dst" not in step.changed and not step.assumptions


def test_a_southbound_database_alone_has_the_neighbours(tmp_path: Path) -> None:
    """vpc2 has the address too."""
    file = tmp_path / "sb.db"
    file.write_bytes(zipfile.ZipFile(MODEL_FILE).read("db/sb.db"))
    session = open_session(SessionOptions(snapshot=str(file)))
    result = trace_request(session, parse_line("default/client 10.16.0.11 tcp 80"))
    assert result.explained.trace.outputs == ["server.default"]


def test_a_pod_whose_gateway_has_changed_cannot_leave_its_subnet() -> None:
    router = {"mac": "00:00:00:63:d8:e3 10.17.0.254/16"}
    session = changed_model(("sb", "Port_Binding", "ovn-cluster-dhcp-net", router))
    with pytest.raises(NoDestinationMacError) as caught:
        prepare_trace(session, parse_line("default/dhcp-pod default/client tcp 80"))
    assert caught.value.what == (
        "default/dhcp-pod uses gateway 10.17.0.1, but the gateway of subnet dhcp-net is 10.17.0.254."
    )
    answered = trace_request(session, parse_line("default/client default/dhcp-pod tcp 80"))
    back = trace_reply(session, answered)
    assert back.diagnosis.deciding.facts["reason"] == caught.value.what, "it cannot reply either"
    found = reach_all(session, parse_words(["all", "default/dhcp-pod", "tcp", "80"]))
    assert "uses gateway 10.17.0.1" in found["default/client"].why


@pytest.mark.parametrize(
    "line", ["default/client default/dhcp-pod tcp 80", "default/client 10.17.0.5 tcp 80"]
)
def test_a_route_past_the_subnet_of_the_receiver_is_named(line: str) -> None:
    where = ("priority=50", 'match="ip4.dst == 10.17.0.0/16"')
    (row,) = changed_model().rows("sb", "Logical_Flow", ("_uuid",), where=where).value
    actions = (
        'ip.ttl--; reg8[0..15] = 0; reg0 = 100.64.0.3; reg1 = 100.64.0.1; outport = "ovn-cluster-join"; next;'
    )
    flow = {"match": "ip4.dst == 10.17.0.0/24", "actions": actions}
    session = changed_model(("sb", "Logical_Flow", str(row["_uuid"]), flow))
    explained = trace_request(session, parse_line(line)).explained
    assert explained.headline == (
        "Static route 10.17.0.0/24 → 100.64.0.3 on ovn-cluster takes precedence over the receiver's subnet."
    )


@pytest.mark.parametrize(
    ("column", "value", "cause"),
    [
        ("logical_port", "other", "default/server has no logical port in OVN."),
        ("mac", "0a:00:00:00:00:01 10.16.0.11", "its port server.default has 0a:00:00:00:00:01 in OVN"),
    ],
)
def test_a_receiver_whose_port_or_mac_address_ovn_lacks_is_named(column: str, value: str, cause: str) -> None:
    where = ('match="eth.dst == 00:00:00:da:8a:6d"',)
    (row,) = changed_model().rows("sb", "Logical_Flow", ("_uuid",), where=where).value
    session = changed_model(
        ("sb", "Logical_Flow", str(row["_uuid"]), {"match": "eth.dst == 00:00:00:00:00:01"}),
        ("sb", "Port_Binding", "server.default", {column: value}),
    )
    explained = trace_request(session, parse_line("default/client default/server tcp 80")).explained
    assert cause in explained.headline


def test_a_wrong_gateway_is_a_verdict_and_not_an_error(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    session = changed_model(
        ("sb", "Port_Binding", "ovn-cluster-dhcp-net", {"mac": "00:00:00:63:d8:e3 10.17.0.254/16"})
    )
    monkeypatch.setattr(
        "ko_tui.backend.commands.trace.command.prepare_trace",
        lambda _, request, cancel: prepare_trace(session, request),
    )
    assert main(["--demo", "trace", "default/dhcp-pod", "default/client", "tcp", "80"]) == 1
    printed = capsys.readouterr()
    assert printed.out[0] in "✖x" and "10.17.0.254" in printed.out and "Wrong gateway" not in printed.err
