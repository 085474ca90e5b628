"""The parsers read the same state from each version of the programs: see ``tests/support/program_outputs.py``."""

import hashlib
import json
import ssl

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError, require_success
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.facts.central import DISK_SPACE, DISK_SPACE_IN_BLOCKS
from ko_tui.backend.model.facts.certificates import DATE_LINE
from ko_tui.backend.model.facts.iptables import parse_nat_chains
from ko_tui.backend.model.facts.routes import parse_links
from ko_tui.ovn.linux import listings
from ko_tui.ovn.linux.ipsets import parse_ipsets
from ko_tui.ovn.linux.netfilter import parse_tables
from ko_tui.ovn.linux.netlink import parse_nft_tables
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import find_route, parse_routes
from ko_tui.ovn.linux.sockets import parse_sockets
from ko_tui.ovn.output.kernel_statistics import parse_protocol_statistics, parse_qdiscs
from tests.support.program_outputs import COMMANDS, FOLDER, SUITES

each_suite = pytest.mark.parametrize("suite", SUITES)


def output(suite: str, name: str) -> str:
    """Return the output of a recorded command. Raises ToolFailedError as a live read does."""
    recorded = json.loads((FOLDER / f"{suite}.json").read_text())["runs"][name]
    return require_success(CommandRun(COMMANDS[name], PodRef("", ""), **recorded)).stdout


@each_suite
def test_each_command_succeeds_in_a_known_form(suite: str) -> None:
    for name in COMMANDS.keys() - {" ".join(DISK_SPACE)}:
        output(suite, name)


@each_suite
def test_timers(suite: str) -> None:
    sockets = {socket.state: socket for socket in parse_sockets(output(suite, "sockets"))}
    assert 50 < sockets["TIME-WAIT"].received_age < 58
    assert sockets["SYN-SENT"].retransmissions > 2


@pytest.mark.parametrize(
    "field", ["timer:(on,3.5s,0)", "timer:(on,500sec500ms,x)", "lastack:3.5sec", "rto:1s"]
)
def test_a_known_field_of_a_socket_in_an_unknown_form(field: str) -> None:
    with pytest.raises(ValueError, match="ESTAB"):
        list(parse_sockets(f"tcp ESTAB 0 0 10.16.0.2:40000 10.16.0.3:80 {field}"))


@each_suite
def test_devices_and_routes(suite: str) -> None:
    eth0 = next(link for link in parse_links(output(suite, "ip addr show")) if link.name == "eth0")
    assert (eth0.mtu, eth0.mac, eth0.addresses[:2]) == (1400, "02:00:00:00:00:01", ("10.16.0.2", "fd00::2"))
    routes = parse_routes(output(suite, "ip -4 route show table all"), 4)
    routes6 = parse_routes(output(suite, "ip -6 route show table all"), 6)
    assert "unknown" not in {route.type for route in (*routes, *routes6)}
    rules = output(suite, "ip -4 rule show")
    for mark, gateway in ((0, "10.16.0.1"), (0x90001, "10.16.0.3")):
        packet = KernelPacket("10.16.0.2", "10.98.0.1", "tcp", 80, mark=mark)
        assert find_route(rules, routes, packet).gateway == gateway
    assert json.loads(output(suite, "ip -j route get 192.0.2.1"))[0]["metrics"] == [{"mtu": 1300}]
    assert listings.find_neighbour(output(suite, "ip -4 neigh"), "10.16.0.1", "eth0").is_static
    assert listings.parse_netconf(output(suite, "ip -4 netconf"))["eth0"].keys() > {"forwarding", "rp_filter"}
    blocked = KernelPacket("10.16.0.2", "10.97.0.1", "tcp", 80)
    assert listings.matching_xfrm_policies(output(suite, "ip xfrm policy"), blocked, "out")
    assert listings.parse_listeners(output(suite, "ss -Hlntu")) == [listings.Listener("tcp", "127.0.0.1", 80)]
    assert "tbf" in [qdisc.kind for qdisc in parse_qdiscs(output(suite, "tc -s qdisc show"))]
    counters = output(suite, "cat /proc/net/netstat /proc/net/snmp /proc/net/snmp6 /proc/net/dev")
    assert (
        parse_protocol_statistics(counters) and listings.parse_device_counters(counters)["lo"]["rx_packets"]
    )


@each_suite
def test_firewalls(suite: str) -> None:
    assert {table.name for table in parse_tables(output(suite, "iptables-nft-save -c"))} == {"filter", "nat"}
    nat = parse_nat_chains(output(suite, "nat chains"), 4)
    assert nat and len(nat.rules("POSTROUTING", "192.0.2.1") or ()) == 1
    packet = KernelPacket("10.16.0.2", "192.0.2.1", "tcp", 80)
    assert parse_ipsets(output(suite, "ipset save"))["ovn40subnets"].contains(packet, ["src"])
    listed = {(table.name, table.needs_nft) for table in parse_nft_tables(output(suite, "nft tables"))}
    assert listed >= {("filter", False), ("nat", False)} and "own" in dict(listed)
    assert len(list(NftTable(output(suite, "nft -j list table inet own")).base_chains())) == 1


@each_suite
def test_files(suite: str) -> None:
    file = "/etc/ovn/ovnnb_db.db"
    reads = [
        output(suite, f"{command} {file}").split()[0] for command in ("stat -c %s", "head -c 3", "tail -c +8")
    ]
    assert reads == ["10", "012", "789"]
    assert output(suite, f"sha256sum {file}").split()[0] == hashlib.sha256(b"0123456789").hexdigest()
    assert output(suite, " ".join(DISK_SPACE_IN_BLOCKS)).split() == ["Avail", "Use%", "64", "1%"]
    dates = DATE_LINE.findall(output(suite, "openssl x509 -noout -dates -in /var/run/tls/cert"))
    start, end = map(ssl.cert_time_to_seconds, dates)
    assert end - start == 10 * 86400


def test_the_rust_df_has_no_short_option() -> None:
    with pytest.raises(ToolFailedError):
        output("forky", " ".join(DISK_SPACE))
