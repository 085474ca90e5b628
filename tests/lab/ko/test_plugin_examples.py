"""The kinds of command lines in the manual of kubectl ko 1.17, with the lab's names, on a real OVN."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from ko_tui.cli.entry import main
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
NODE = "kube-ovn-worker2"
NIC_LABEL = "provider.provider-network.kubernetes.io/interface"
FROM_VLAN = "--source-ip 192.168.100.2 --source-mac 02:00:00:00:00:02"
BRIEFLY = "-c 10 --seconds 1"
Run = Callable[[str], tuple[int, str]]


@pytest.fixture
def ko(running_lab: RunningLab, capsys: pytest.CaptureFixture[str]) -> Iterator[Run]:
    def run(line: str) -> tuple[int, str]:
        status = main(["--kubeconfig", str(running_lab.kubeconfig), *line.split()])
        return status, "".join(capsys.readouterr())

    def label(node: dict[str, Any]) -> None:
        node["metadata"]["labels"][NIC_LABEL] = "eth1"  # as kube-ovn-cni does

    def unlabel(node: dict[str, Any]) -> None:
        del node["metadata"]["labels"][NIC_LABEL]

    running_lab.patch("Node", NODE, "", label)
    yield run
    running_lab.patch("Node", NODE, "", unlabel)


@pytest.mark.gate
@pytest.mark.parametrize(
    ("line", "status", "text"),
    [
        ("exec nbctl --context admin --discovery-timeout 5s -- --format=json show", 0, "ovn-default"),
        ("exec nbctl -- ls-add example -- lsp-add example example-port", 2, "--allow-write"),
        (f"exec vsctl --node {NODE} -- --timeout=5 show", 0, "br-int"),
        ("trace -n default po/client --target 10.16.0.11", 0, "default/server"),
        ("trace svc/web --target 10.16.0.11 --protocol tcp --dst-port 443", 1, "listens on TCP 443"),
        ("trace no/kube-ovn-worker --target fd00:10:16::b --engine ovn", 0, "default/server"),
        (f"trace localnet/vlan100 --target 192.168.100.10 {FROM_VLAN} --engine ovn", 0, "default/underlay"),
        (
            f"trace localnet/vlan100 --target 192.168.100.10 {FROM_VLAN} --node {NODE}",
            0,
            "patch-br-int-to-localnet",
        ),
        ("trace localnet/vlan100 --target 192.168.100.10", 2, "--source-ip"),
        ("trace lsp/client.default --target 10.16.0.11 --engine ovn --dst-mac 02:00:00:00:00:08", 1, "MAC"),
        (f"trace lsp/client.default --target 10.16.0.11 --node {NODE}", 2, "is not on node"),
        ("trace lrp/ovn-cluster-join --target 10.16.0.11", 1, "lr_in_ip_input"),
        ("trace lrp/ovn-cluster-join --target 10.16.0.11 --source-ip 100.64.0.2", 0, "server.default"),
        (f"capture -n default pod/multi -- -i net1 {BRIEFLY}", 0, "net1 inside"),
        ("capture vmi/vm1 --timeout 3s", 3, "--timeout"),
        (f"capture no/{NODE} -- -i eth0 {BRIEFLY}", 0, "eth0 of node"),
        (f"capture node/{NODE} -- -D", 0, "ovn0"),
        (f"capture localnet/vlan100 --node {NODE} -- {BRIEFLY}", 0, "eth1 of node"),
        (f"capture lsp/web-0.default -- {BRIEFLY}", 0, "default/web-0: listening"),
        (
            f"capture lrp/ovn-cluster-ovn-default --observe-at lsp/web-0.default -- {BRIEFLY}",
            0,
            "default/web-0",
        ),
        ("capture lrp/ovn-cluster-join --observe-at lsp/web-0.default", 2, "a port of its switch"),
        ("network inspect vm/vm1", 0, "_h"),
        ("db health", 0, "OVN_Southbound"),
        ("db nb kick ffffffff --dry-run", 2, "has no server"),
        (f"db nb restore --source-node {NODE} --dry-run", 0, f"from the member on {NODE}"),
        ("db nb restore --source-node other --dry-run", 2, NODE),
        ("diagnose subnet ovn-default --tcp-port 8100 --udp-port 8101", 1, "need --allow-write"),
    ],
)
def test_example(ko: Run, line: str, status: int, text: str) -> None:
    found, output = ko(line)
    assert found == status and text in output, output


def test_inspect_pairs_each_device_with_its_peer(ko: Run) -> None:
    devices = json.loads(ko("network inspect -n default pod/multi --output json")[1])["interfaces"]["devices"]
    peers = {device["name"]: device["peer"]["name"] for device in devices if device["peer"]}
    assert peers.keys() == {"eth0", "net1"} and peers["net1"].endswith("_net1_h")
    assert all("rx_bytes" in device["counters"] for device in devices)


def test_the_pinger_gets_the_external_address(ko: Run, running_lab: RunningLab) -> None:
    _, output = ko(f"diagnose node {NODE} --external-address 127.0.0.1 --skip-kube-proxy --all")
    assert "--skip-kube-proxy is set" in output
    assert any("external-address" in str(request) for request in running_lab.audit)


def test_logs_have_their_directory_and_limits(ko: Run, tmp_path: Path) -> None:
    assert (
        ko(f"logs --component ovn --output-dir {tmp_path}/all --strict --concurrency 1 --item-timeout 1m")[0]
        == 0
    )
    status, output = ko(f"logs --component ovn --output-dir {tmp_path}/cut --strict --max-bytes 100")
    assert status == 3 and "more than 100 bytes" in output
    assert len(list(tmp_path.glob("*/*.tar.gz"))) == 2
