"""``trace`` with the kernel datapath, whose tunnels pass the nodes' routes and firewalls, and with IPVS."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.runner import CommandRunner
from tests.support.generated_faults.states import run_json
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab_connections import outcome_apart_from_wire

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
    for options in ((), ("--probe",)):
        document = run_json(lab, "trace", client, target, *options).document
        outcome = "fails" if reason else "delivered"
        assert (document["reason"], outcome_apart_from_wire(document)) == (reason, outcome), document[
            "headline"
        ]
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
