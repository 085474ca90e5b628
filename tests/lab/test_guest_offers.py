"""The offers that ``why`` shows for a guest, judged by BusyBox's DHCP client and by the kernel."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.generated_faults.states import run_json
from tests.support.lab.migration import VM
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.prerequisites import needs_programs

pytestmark = [pytest.mark.lab, needs_programs("busybox"), pytest.mark.taped]

USUAL = {
    "lease_time": "3600",
    "server_id": "169.254.0.254",
    "server_mac": "02:00:00:00:00:01",
    "router": "10.16.0.1",
}
PRINT_LEASE = '#!/bin/sh\n[ "$1" != bound ] || echo "$ip|$router|$dns|${mtu:-0}"\n'


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    interfaces = [{"name": "default", "binding": {"name": "managedtap"}}]
    with RunningLab() as running:
        running.patch(
            "VirtualMachineInstance",
            VM.vm,
            VM.namespace,
            lambda vm: vm["spec"]["domain"]["devices"].update(interfaces=interfaces),
        )
        yield running


def set_offer(lab: RunningLab, cidr: str = "10.16.0.0/16", **options: str) -> None:
    nbctl = lab.cluster.nbctl
    uuid = nbctl("create", "DHCP_Options", f"cidr={cidr}").strip()
    nbctl(
        "dhcp-options-set-options",
        uuid,
        *(f"{name}={value}" for name, value in (USUAL | options).items() if value),
    )
    nbctl("--wait=hv", "lsp-set-dhcpv4-options", VM.lsp, uuid)


def lease(lab: RunningLab, folder: Path) -> str:
    script = folder / "print-lease"
    script.write_text(PRINT_LEASE)
    script.chmod(0o755)
    client = ("busybox", "udhcpc", "-fnq", "-t3", "-T1", "-Omtu", "-s", str(script))
    return lab.cluster.run_in_pod(VM.key, *client, check=False).stdout.strip()


def steps(lab: RunningLab) -> defaultdict[str, list[dict[str, Any]]]:
    """Return the facts of the steps of ``why``, by their key."""
    facts = defaultdict[str, list[dict[str, Any]]](list)
    for check in run_json(lab, "why", "vm/default/vm1").document["checks"]:
        facts[check["key"]].append(check["facts"])
    return facts


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"dns_server": "{10.96.0.10,192.0.2.53}", "mtu": "1400", "domain_name": '"example.org"'},
        {"router": ""},
        {"lease_time": ""},
        {"cidr": "10.99.0.0/16"},
        {"dns_server": "{10.96.0.10"},
        {"dns_server": "10.96.0.10,192.0.2.53"},
        {"ntp_server": "{192.0.2.1;192.0.2.2}"},
        {"domain_name": "example.org"},
        {"dns_servers": "10.96.0.10"},
    ],
    ids=str,
)
def test_offer_is_the_lease(lab: RunningLab, tmp_path: Path, options: dict[str, str]) -> None:
    set_offer(lab, **options)
    offer, _ = steps(lab)["vm.settings"]
    values = (*offer["addresses"], offer["router"], " ".join(offer["dns"]), str(offer["mtu"]))
    assert lease(lab, tmp_path) == ("|".join(values) if offer["addresses"] else "")


def test_acl_blocks_the_request(lab: RunningLab, tmp_path: Path) -> None:
    set_offer(lab)
    assert not steps(lab)["vm.no_reply"]
    acl = (VM.subnet, "from-lport", "3000", "udp.dst == 67")
    lab.cluster.nbctl("--wait=hv", "acl-add", *acl, "drop")
    try:
        assert not lease(lab, tmp_path)
        assert steps(lab)["vm.no_reply"]
    finally:
        lab.cluster.nbctl("--wait=hv", "acl-del", *acl)


def test_advertisements_give_the_ipv6_route(lab: RunningLab) -> None:
    def routes() -> str:
        return lab.cluster.run_in_pod(VM.key, "ip", "-6", "route", "show", "default", "proto", "ra").stdout

    lab.cluster.run_in_pod(
        VM.key, "sh", "-c", "ip -6 route del default; echo 2 >/proc/sys/net/ipv6/conf/eth0/accept_ra"
    )
    assert not steps(lab)["vm.settings"][1]["router"]
    assert not routes()
    configs = "address_mode=dhcpv6_stateful,send_periodic=true,max_interval=4,min_interval=3,mtu=1300"
    lab.cluster.nbctl(
        "--wait=hv",
        "set",
        "Logical_Router_Port",
        f"ovn-cluster-{VM.subnet}",
        f"ipv6_ra_configs={{{configs}}}",
    )
    until(routes, "a router advertisement")
    _, offer = steps(lab)["vm.settings"]
    assert offer["router"]
    assert f"mtu {offer['mtu']} " in routes()


def test_template_differs_from_the_port(lab: RunningLab) -> None:
    annotations = {
        "ovn.kubernetes.io/ip_address": "10.16.0.99",
        "net1.default.ovn.kubernetes.io/ip_pool": "a",
    }
    lab.patch(
        "VirtualMachine",
        VM.vm,
        VM.namespace,
        lambda vm: vm["spec"]["template"].update(metadata={"annotations": annotations}),
    )
    found = steps(lab)
    notes = [*found["vm.not_applied"], *found["vm.other_provider"]]
    assert [facts["annotation"] for facts in notes] == list(annotations)
