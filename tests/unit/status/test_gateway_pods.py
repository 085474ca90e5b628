"""The pods of a NAT gateway and of a LoadBalancer, as recorded with the controller and the scripts of Kube-OVN 1.16."""

import copy
import json
from collections.abc import Sequence
from typing import Any

import pytest

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import ExecResult, NotInSnapshotError, PodRef
from ko_tui.backend.model.checks import CheckResult, check_all
from ko_tui.backend.model.facts.controller_flags import ControllerFlags
from ko_tui.backend.model.facts.daemon_logs import LogLine
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways import pods as nat_gateway
from ko_tui.backend.network.gateways.nat import NatGatewayPod
from ko_tui.backend.network.messages.entries import log_entries
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.backend.network.services.load_balancer_pods import check_external_address
from ko_tui.ovn.linux.packet import KernelPacket
from tests.support.folders import FIXTURES
from tests.support.recorded_objects import LATER, ObjectSource, cluster_of

FOLDER = FIXTURES / "gateways"
OBJECTS = json.loads((FOLDER / "objects.json").read_text())
EIPS = ["IptablesEIP eipf", "IptablesEIP eips01"]
DNAT, FIP, SNAT = "IptablesDnatRule dnat01", "IptablesFIPRule fip", "IptablesSnatRule snat01"


class Gateway:
    """A saved cluster with the outputs of a gateway's pod, except for the lines that contain ``without``."""

    def __init__(
        self, *without: str, is_saved: bool = True, taken_at: str = LATER, objects: Any = OBJECTS
    ) -> None:
        self.without = without
        self.is_saved = is_saved
        source: Any = ObjectSource(objects, taken_at)
        source.exec = self.exec
        self.cluster = cluster_of(source)

    def exec(self, pod: PodRef, argv: Sequence[str], **_: Any) -> ExecResult:
        if not self.is_saved or argv[0] == "nft":
            raise NotInSnapshotError("not saved")
        name = "addresses" if "addr" in argv else f"{argv[2]}{argv[1]}" if argv[0] == "ip" else "rules"
        lines = (FOLDER / f"{name}.txt").read_text().splitlines(keepends=True)
        kept = (line for line in lines if not any(text in line for text in self.without))
        return ExecResult("".join(kept).encode(), b"", 0, 0.0)

    def check(self) -> CheckResult:
        return check_all(Model(self.cluster), NatGatewayPod)

    def passes(self, destination: str) -> nat_gateway.GatewayPass:
        (pod,) = nat_gateway.gateway_pods(self.cluster, nat_gateway.NAT_GATEWAY)
        flow = KernelPacket("10.0.1.2", destination, "tcp", 80, mark=nat_gateway.FROM_VPC)
        return nat_gateway.read_gateway_pass(self.cluster, nat_gateway.NAT_GATEWAY, pod, flow)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("without", "missing"),
    [
        ((), []),
        (("HAIRPIN",), []),  # releases before 1.16 have no such rules
        (("inet 203.0.113.32",), EIPS[1:]),
        (("-A SHARED_SNAT",), [SNAT]),
        (("-A EXCLUSIVE_SNAT",), [FIP]),
        (("-A PREROUTING",), [DNAT, FIP]),
        (("-A ", "secondary"), [DNAT, *EIPS, FIP, SNAT]),
    ],
)
def test_what_the_pod_lacks(without: Sequence[str], missing: list[str]) -> None:
    result = Gateway(*without).check()
    assert (
        sorted(" ".join(pair) for problem in result.problems for pair in problem.facts()["missing"])
        == missing
    )
    assert not result.unread


@pytest.mark.parametrize(("stderr", "is_unread"), [("Permission denied", True), ("", False)])
def test_rules_that_could_not_be_read_are_not_missing(stderr: str, is_unread: bool) -> None:
    class Failing(Gateway):
        def exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:
            if "legacy" in argv[0]:
                return ExecResult(b"", stderr.encode(), int(is_unread), 0.0)
            return super().exec(pod, argv, **options)

    result = Failing("-A ").check()
    assert (bool(result.unread), bool(result.problems)) == (is_unread, not is_unread)


def changed(name: str, part: str, **fields: Any) -> Any:
    objects = copy.deepcopy(OBJECTS)
    next(item for item in objects if item["metadata"]["name"] == name)[part].update(fields)
    return objects


@pytest.mark.parametrize(
    "objects",
    [
        changed("snat01", "spec", internalCIDR="10.0.2.0/24"),
        changed("snat01", "spec", eip="eipf"),
        changed("snat01", "status", ready=False),
        changed("snat01", "metadata", deletionTimestamp=LATER),
    ],
)
def test_a_rule_that_is_being_changed_is_left_out(objects: Any) -> None:
    assert not Gateway("-A SHARED_SNAT", objects=objects).check().problems


def test_a_pod_that_is_new_or_was_not_saved_is_not_checked() -> None:
    created = max(item["metadata"]["creationTimestamp"] for item in OBJECTS)
    for gateway in (Gateway("-A ", taken_at=created), Gateway(is_saved=False)):
        result = gateway.check()
        assert not result.problems and [error.is_error for error in result.errors] == [False]


def test_a_packet_passes_by_the_saved_state_of_the_pod() -> None:
    out = Gateway().passes("8.8.8.8")
    assert out.snat and (out.snat.to, out.interface, out.missing_address) == (("203.0.113.32",), "net1", "")
    assert Gateway("inet 203.0.113.32").passes("8.8.8.8").missing_address == "203.0.113.32"
    assert Gateway().passes("203.0.113.20").snat and not Gateway("HAIRPIN").passes("203.0.113.20").snat
    assert Gateway(is_saved=False).passes("8.8.8.8").is_unsaved and not out.is_unsaved


@pytest.mark.parametrize(
    ("target", "interface"), [("10.0.1.3", "eth0"), ("8.8.8.8", "net1"), ("2001:db8::1", None)]
)
def test_the_interface_by_saved_routes(target: str, interface: str | None) -> None:
    assert Gateway().passes(target).interface == interface


def pending(errors: Sequence[str], objects: Any = OBJECTS, *, enabled: bool = True) -> list[Finding]:
    ovs = {"kind": "Pod", "metadata": {"name": "ovs", "namespace": "kube-system", "labels": {"app": "ovs"}}}
    cluster = cluster_of(ObjectSource([*objects, ovs]))
    cluster.cache.get("controller flags", lambda: ControllerFlags(enable_lb_svc=enabled))
    cluster.cache.get("controller errors", lambda: errors)
    model = Model(cluster)
    return [
        finding_of(problem, "")
        for service in model.objects(Service)
        for problem in check_external_address(model, ObjectInCluster.of(service), service)
    ]


def test_a_load_balancer_without_an_address() -> None:
    errors = (FOLDER / "lb-svc-errors.txt").read_text().splitlines()
    (fault,) = pending(errors)
    assert fault.object == "default/lb"
    assert not pending(errors, enabled=False)
    assert not pending(errors, changed("lb", "status", loadBalancer={"ingress": [{"ip": "198.51.100.10"}]}))


def test_the_cause_is_in_the_log_entry_that_names_a_load_balancer() -> None:
    errors = (FOLDER / "lb-svc-errors.txt").read_text().splitlines()
    (entry,) = log_entries(LogLine("", "", f"E0101 00:00:00.0 1 service_lb.go:1] {text}") for text in errors)
    assert "arping" in entry.distinct[0] and "default/lb" in entry.distinct[-1]


def test_a_load_balancer_has_the_error_of_the_controller() -> None:
    (fault,) = pending([r'err="error syncing update service \"default/lb\": no Deployment, requeuing"'])
    assert fault.evidence.endswith("no Deployment")
