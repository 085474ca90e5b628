"""``trace`` with the kernel datapath: its tunnels pass the nodes' firewalls, and its conntrack is that of Linux."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

import pytest

from ko_tui.backend.access.cluster.runner import CommandRunner
from tests.support.generated_faults.states import run_json
from tests.support.lab.applications import running
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab.places import until
from tests.support.lab_connections import read_outcome

# QEMU has 2 GiB for the guest, and 512 MiB for translated code.
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800), pytest.mark.memory(gigabytes=4)]
NEAR, FAR = "kube-ovn-worker", "kube-ovn-control-plane"
IPVS = (
    "modprobe -a dummy ip_vs ip_vs_rr; ip link add kube-ipvs0 type dummy; ip addr add 10.96.0.100 dev kube-ipvs0; "
    "sysctl -w net.ipv4.vs.conntrack=1; iptables -t nat -A POSTROUTING -s 10.96.0.100 -j MASQUERADE; "
    "ipvsadm -A -t 10.96.0.100:80 -s rr"
)


@pytest.fixture(scope="module")
def lab() -> Iterator[KernelLab]:
    with KernelLab() as running:
        yield running


@pytest.fixture(autouse=True)
def _longer_deadlines(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give each exec more time, since the guest is emulated."""
    run = CommandRunner._exec
    monkeypatch.setattr(
        CommandRunner, "_exec", lambda *args, **options: run(*args, **options | {"timeout": 240})
    )


def check(lab: KernelLab, client: str, target: str, reason: str) -> None:
    """Compare a real connection and its trace with the ``reason`` for which it fails, or ""."""
    real = lab.shell(client.removeprefix("node/"), f"curl -s --noproxy '*' -m 8 http://{target}/")
    assert bool(real.returncode) == bool(reason)
    for options, passing in (((), "passes"), (("--probe",), "delivered")):
        document = run_json(lab, "trace", client, target, *options).document
        outcome = "fails" if reason else passing
        assert (document["reason"], read_outcome(document)) == (reason, outcome), document["headline"]
    assert bool(document["attempt"]["error"]) == bool(reason)


@pytest.mark.parametrize("target", ["10.16.0.13:8080", "10.96.0.100:80"])
def test_working_connection_is_delivered(lab: KernelLab, target: str) -> None:
    check(lab, "default/server", target, "")


@pytest.mark.parametrize(("node", "chain"), [(NEAR, "OUTPUT"), (FAR, "INPUT"), (NEAR, "INPUT")])
def test_firewall_drops_the_tunnel(lab: KernelLab, node: str, chain: str) -> None:
    lab.shell(node, f"iptables -A {chain} -p udp --dport 6081 -j DROP").check_returncode()
    try:
        check(lab, "default/server", "10.16.0.13:8080", "kernel.firewall")
    finally:
        lab.shell(node, "iptables -F")


def test_ipvs_decides_for_a_node(lab: KernelLab) -> None:
    lab.shell(NEAR, IPVS).check_returncode()
    check(lab, f"node/{NEAR}", "10.96.0.100:80", "kernel.no_real_server")
    lab.shell(NEAR, "ipvsadm -a -t 10.96.0.100:80 -r 10.16.0.13:8080 -m").check_returncode()
    check(lab, f"node/{NEAR}", "10.96.0.100:80", "")


CLIENT, SERVER, ADDRESS = "default/server", "default/web-1", "10.16.0.13"
_LOSSY = "add table bridge lossy; add chain bridge lossy on { type filter hook forward priority 0; }"


@contextmanager
def changed(lab: KernelLab, place: str, command: str, undo: str) -> Iterator[None]:
    lab.shell(place, command).check_returncode()
    try:
        yield
    finally:
        lab.shell(place, undo)


def wire_drops(lab: KernelLab, match: str = "") -> AbstractContextManager[None]:
    rule = f"add rule bridge lossy on udp dport 6081 {match} drop"
    return changed(lab, "wire", f"nft '{_LOSSY}; {rule}'", "nft delete table bridge lossy")


def observed(lab: KernelLab, target: str) -> tuple[str, str]:
    """Return the outcome of a trace, and the key of its failed connections; "" without any."""
    document = run_json(lab, "trace", CLIENT, *target.split()).document
    keys = (hop.get("reason", "") for hop in document["shared"] if hop["part"] == "traffic")
    return document["outcome"], "".join(keys)


def test_attempts_stay_visible_after_the_client_has_given_up(lab: KernelLab) -> None:
    with running(lab, SERVER, "serve", ADDRESS, 7301, 1, 1, 10), wire_drops(lab):
        with running(lab, CLIENT, "retry", ADDRESS, 7301, 2, 2) as client:
            client.wait_for(2, "failed")
        assert observed(lab, f"{ADDRESS} tcp 7301") == ("fails", "traffic.unanswered")


def test_dns_queries_without_a_reply(lab: KernelLab) -> None:
    with wire_drops(lab), running(lab, CLIENT, "datagrams", "10.96.0.10", 53, 1) as client:
        client.wait_for(6)
        assert observed(lab, "10.96.0.10 udp 53") == ("fails", "traffic.unanswered")


def test_large_replies_are_lost(lab: KernelLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7302, 1, 1, 50_000),
        wire_drops(lab, "meta length > 1000"),
        running(lab, CLIENT, "poll", ADDRESS, 7302),
    ):
        until(lambda: "backoff:3" in lab.shell(SERVER, "ss -ti sport = 7302").stdout, "retransmissions")
        assert observed(lab, f"{ADDRESS} tcp 7302") == ("fails", "traffic.unacknowledged")


def test_a_server_accepts_no_connection(lab: KernelLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7303, 0),
        running(lab, CLIENT, "poll", ADDRESS, 7303) as client,
    ):
        client.wait_for(5)
        assert observed(lab, f"{ADDRESS} tcp 7303") == ("fails", "traffic.unaccepted")


def test_the_conntrack_table_is_full(lab: KernelLab) -> None:
    """Only established entries fill it for good: Linux evicts the others."""
    limit = "nsenter -t 1 -n sysctl -qw net.netfilter.nf_conntrack_max"
    with (
        running(lab, SERVER, "serve", ADDRESS, 7304, 1, 1, 10),
        running(lab, SERVER, "serve", ADDRESS, 7305, 1, 0),
        running(lab, CLIENT, "hold", ADDRESS, 7305, 300),
        changed(lab, NEAR, f"{limit}=250", f"{limit}=65536"),
        running(lab, CLIENT, "retry", ADDRESS, 7304, 1, 3) as client,
    ):
        client.wait_for(3, "failed")
        assert observed(lab, f"{ADDRESS} tcp 7304") == ("fails", "traffic.unanswered")
        assert run_json(lab, "why", CLIENT).status == 1


def test_short_requests_are_delivered(lab: KernelLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7306, 1, 1, 10),
        running(lab, CLIENT, "retry", ADDRESS, 7306, 1, 9) as client,
    ):
        client.wait_for(3, "ok")
        assert observed(lab, f"{ADDRESS} tcp 7306") == ("delivered", "")


def test_one_way_udp_and_a_long_poll_are_no_failure(lab: KernelLab) -> None:
    with (
        running(lab, SERVER, "serve", ADDRESS, 7307),
        running(lab, CLIENT, "poll", ADDRESS, 7307) as client,
        running(lab, CLIENT, "datagrams", "10.96.0.10", 514),
    ):
        client.wait_for(6)
        assert observed(lab, f"{ADDRESS} tcp 7307") == ("allowed", "")
        assert observed(lab, "10.96.0.10 udp 514")[1] == ""
