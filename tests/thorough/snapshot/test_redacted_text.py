"""Redaction of single names, addresses, fields and lines."""

import re
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from pathlib import Path
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

import ko_tui.backend
from ko_tui.backend.access.kinds.base import Part
from ko_tui.backend.access.recorded import ConnectionKey, RecordedConnection
from ko_tui.backend.commands.snapshot.redaction.connections import redact_connection
from ko_tui.backend.commands.snapshot.redaction.objects import redact_object
from ko_tui.backend.commands.snapshot.redaction.outputs import line_redactor
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.backend.commands.snapshot.redaction.vocabulary import public_list
from ko_tui.backend.model.facts.pod_failures import POD_EVENT_REASONS
from ko_tui.ovn.row_names import PolicyNames, gateway_group

LIVE_ONLY = ("kube", "restore")  # packages that never read a snapshot


def redactor_for(text: str = "", seed: int = 1) -> TextRedactor:
    redactor = TextRedactor(Random(seed))
    redactor.survey(text)
    return redactor


def redacted(text: str, seed: int = 1) -> str:
    return redactor_for(text, seed).text(text)


@pytest.mark.parametrize(
    "text",
    [
        'E0112 07:00:30.000000 7 klog.go:10] "failed to get pod"',
        "reg0[7] == 1 && tcp.dst == 8080 && eth.dst == ff:ff:ff:ff:ff:ff",
        "0.0.0.0/0 ::/0 224.0.0.1 169.254.0.254 fe80::/64 ff02::1:2 8.8.8.8",
        "kubeovn/kube-ovn:v1.16.2 25.03.0-20.41.0-78.8 2026-12-28T18:55:38.443943240Z",
        " ".join(sorted(POD_EVENT_REASONS)),
    ],
)
def test_public_text_stays(text: str) -> None:
    assert redacted(text) == text


@pytest.mark.parametrize(
    ("text", "private"),
    [
        ("481516234200.images.acme.test/payroll:v1", "481516234200|acme|payroll"),
        ("payroll/ledger-0 名字 müller", "payroll|ledger|名|ller"),
        ("subscriptions/2c1b7a44-93d0-4be6-8a7e-6f0d1e5b9c22", "2c1b7a44|93d0|6f0d1e5b9c22"),
        ("tcp:[172.18.40.2]:6642 172.18.40.2.80 172.18.40.x", r"18\.40"),
        ("ip-172-18-40-2 node172_18_40_2", "18.40"),
        ("net_2001_470_1234__5 2001:470:1234:1 ff3e:40:2001:470:1234:1:0:1", "470.1234"),
        ("7391-8264-5501 3cfd.fe12.3458 34:5e:4d:0b", "8264|3458|5e:4d"),
        ("2.40.18.172.in-addr.arpa", r"40\.18"),
        ("::ffff:172.18.40.2 64:ff9b::ac12:2802", r"18\.40|ac12"),
        ("0xac122802 ac122802 2886871042", "ac1228|28868710"),
        ("ip6:2001:470:1234::5: 2001-470-1234--5 2001.470.1234..5", "470.1234"),
        ("5.0.0.0.4.3.2.1.0.7.4.0.1.0.0.2.ip6.arpa", r"\d" * 2 + r"|4\.3"),
        ("52:54:00:12:34:56 52-54-00-12-34-56 fe80::5054:ff:fe12:3456 ff02::1:ff12:3456", "12.34"),
    ],
)
def test_private_text_is_replaced(text: str, private: str) -> None:
    assert re.search(private, text)
    assert not re.search(private, redacted(text))


@pytest.mark.parametrize("name", ["pay-roll.v2", "9lives", "1-a", "48151623", "router", "deadbeef-01"])
def test_the_rows_of_a_policy_are_named_after_its_replacement(name: str) -> None:
    text = redactor_for().text
    names = PolicyNames.of("NetworkPolicy", "acme-shop", name)
    assert tuple(map(text, names)) == PolicyNames.of("NetworkPolicy", text("acme-shop"), text(name))


@pytest.mark.parametrize("node", ["192.168.1.5", "ip-10-0-1-23.acme.internal"])
def test_the_port_group_of_a_node_with_an_address_in_its_name(node: str) -> None:
    group = gateway_group("vlan-100", node)
    text = redactor_for(f"{node} {group}").text
    assert text(node) != node
    assert text(group) == gateway_group("vlan-100", text(node))


@given(st.lists(st.ip_addresses(network="10.16.0.0/20"), min_size=3, max_size=3), st.integers())
def test_a_range_keeps_its_size_and_members(addresses: list[IPv4Address], seed: int) -> None:
    first, last = sorted(addresses[:2])
    words = redacted(f"{first}..{last} {addresses[2]}", seed).replace("..", " ").split()
    new_first, new_last, other = map(ip_address, words)
    assert new_first != first
    assert int(new_last) - int(new_first) == int(last) - int(first)
    assert (new_first <= other <= new_last) == (first <= addresses[2] <= last)


@given(
    st.ip_addresses(network="10.0.0.0/8") | st.ip_addresses(network="fd00:1::/100"),
    st.integers(1, 24),
    st.integers(),
)
def test_a_network_keeps_its_ends_and_members(
    address: IPv4Address | IPv6Address, bits: int, seed: int
) -> None:
    network = ip_network((address, address.max_prefixlen - bits), strict=False)
    cidr, *addresses = redacted(f"{network} {network[1]} {network[-1]} {address}", seed).split()
    first, last, member = map(ip_address, addresses)
    assert member != address
    assert member in ip_network(cidr)
    assert (first, last) == (ip_network(cidr)[1], ip_network(cidr)[-1])


def test_addresses_derived_from_a_mac_address_follow_it() -> None:
    mac, link_local, solicited = redacted(
        "52:54:00:12:34:56 fe80::5054:ff:fe12:3456 ff02::1:ff12:3456"
    ).split()
    octets = bytes.fromhex(mac.replace(":", ""))
    assert ip_address(link_local).packed[8:] == bytes([octets[0] ^ 2, *octets[1:3], 0xFF, 0xFE, *octets[3:]])
    assert ip_address(solicited).packed[-3:] == octets[3:]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            "n_packets=123456789, reg8=0x40000000/0xc0000000",
            "n_packets=123456789, reg8=0x40000000/0xc0000000",
        ),
        ("ip,nw_src=0.16.0.0/0.16.0.0", "ip,nw_src=0.0.0.0/0.16.0.0"),
        ("(userdata=00.00.00.02.00.00.00.00.0a.11.00.02,pause)", "(userdata=00.00.00.02.00.00.00.00,pause)"),
        ("(userdata=00.00.00.07.00.00.00.00.01.04.70.61)", "(userdata=00.00.00.07.00.00.00.00.01)"),
    ],
)
def test_openflow_keeps_counters_and_flags_but_no_encoded_address(line: str, expected: str) -> None:
    assert line_redactor(["ovs-ofctl"])(redactor_for(line), line) == expected


def test_an_address_in_decimal_gets_the_same_replacement_also_in_a_flow() -> None:
    text = redactor_for("10.16.0.10").text
    assert int(text("168820746")) == int(ip_address(text("10.16.0.10")))
    assert text("168820746", has_counters=True) == text("168820746")


@pytest.mark.parametrize(
    "name", ["admin1234", "Admin123", "root48213", "admin-1234", "admin_2024", "my-db-4821-0"]
)
def test_a_common_word_with_a_number_is_replaced(name: str) -> None:
    item = {"metadata": {"name": name, "labels": {"app": name}}}
    metadata = redact_object(redactor_for(name), item)["metadata"]
    assert metadata["name"] == metadata["labels"]["app"] and len(metadata["name"]) == len(name)
    assert re.findall(r"\d{3,}", metadata["name"]) != re.findall(r"\d{3,}", name)


@pytest.mark.parametrize(
    "name", ["worker12", "eth0.1000", "genev_sys_6081", "I0102", "tcp 8080", "server.1234.ctl"]
)
def test_a_number_with_a_technical_meaning_stays(name: str) -> None:
    assert redacted(name) == name


def test_a_number_in_a_name_has_one_replacement_in_each_row() -> None:
    text = redactor_for('"name":"web-4821" "name":"7777" node-7777').text
    assert text("web.4821.default") == text("web-4821").replace("-", ".") + ".default"
    assert text("node-7777") == f"node-{text('7777')}"


def test_a_match_on_bits_of_an_address_loses_its_value_and_is_reported() -> None:
    redactor = redactor_for()
    assert redact_object(redactor, {"match": "ip4.src[16..23] == 16"}) == {"match": "ip4.src[16..23] == 0"}
    assert redactor.has_altered_match


def test_an_address_in_a_register_gets_the_same_replacement() -> None:
    line = "nw_dst=203.0.113.10 reg0=0xcb00710a"
    dotted, number = re.findall(r"=(\S+)", line_redactor(["ovs-ofctl"])(redactor_for(line), line))
    assert int(ip_address(dotted)) == int(number, 16)


@pytest.mark.parametrize(
    "line",
    [
        'options: {csum="true", key=flow, psk="admin, \\"1234}"}',
        "{key=flow, pin=admin1234}",
        '{"data":[[["map",[["key","flow"],["note","admin 1234"]]]]],"headings":["external_ids"]}',
    ],
)
def test_an_unknown_setting_loses_even_its_public_words(line: str) -> None:
    result = line_redactor(["ovs-vsctl"])(redactor_for(), line)
    assert "flow" in result
    assert not re.search("admin|1234", result)


def test_unknown_fields_annotations_and_comments_are_left_out() -> None:
    known = {"net1.default.kubernetes.io/vlan_id": "7"}
    item = {
        "metadata": {"annotations": known | {"example.com/pin": "1234", "name": "admin"}},
        "spec": {"providerID": "admin", "acls": [{"match": "ip4 /* 555 1234 */"}], "config": '{"pin":1234}'},
    }
    assert redact_object(redactor_for(), item) == {
        "metadata": {"annotations": known},
        "spec": {"acls": [{"match": "ip4 /**/"}], "config": "{}"},
    }


def test_the_fields_and_annotations_that_the_code_reads_are_public() -> None:
    modules = Path(ko_tui.backend.__file__).parent.rglob("*.py")
    source = "".join(path.read_text() for path in modules if path.parent.name not in LIVE_ONLY)
    fields = re.findall(r'(?:spec|status)\.get\("(\w+)"', source)
    parts = Part.__subclasses__()
    while parts:
        part = parts.pop()
        fields += part.__struct_encode_fields__
        parts += part.__subclasses__()
    annotations = " ".join(re.findall(r'kubernetes\.io/([\w.-]+)"', source))
    assert len(set(fields)) > 100
    # A command is never saved.
    assert set(fields) - public_list("fields") == {"command"}
    assert redacted(annotations).split() == annotations.split()


def test_a_recorded_connection_keeps_its_gap() -> None:
    key = ConnectionKey("default/client", "10.16.0.3:80", "tcp")
    connection = RecordedConnection(key, "2027-01-01T00:00:00Z", None, has_gap=True)
    assert redact_connection(redactor_for(key.target), connection).has_gap
