"""What a snapshot leaves out of the objects that it saves."""

import msgspec
import pytest

from ko_tui.backend.access.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.commands.snapshot.save import _Saver, _to_save
from ko_tui.backend.model.facts.manifests import applied_manifest
from ko_tui.backend.model.facts.pod_failures import POD_EVENT_REASONS
from ko_tui.backend.model.names.kinds import LAST_APPLIED
from tests.support.changed_model import changed_model

MESSAGE = "failed hunter2"


@pytest.mark.parametrize(
    ("name", "namespace", "kept"),
    [
        ("kube-ovn-cni-a", "kube-system", MESSAGE),
        ("kube-ovn-cni-a", "shop", ""),
        ("web", "kube-system", ""),
    ],
)
def test_messages_are_kept_only_for_kube_ovn(name: str, namespace: str, kept: str) -> None:
    cluster = changed_model()
    saver = _Saver(cluster, cluster, None)  # type: ignore[arg-type]
    ended = {"terminated": {"exitCode": 1, "message": MESSAGE}}
    statuses = [{"name": "c", "state": ended, "lastState": ended}]
    metadata = Metadata(name, namespace=namespace)
    status = {"containerStatuses": statuses, "initContainerStatuses": statuses}
    pod = Pod(saver._pod_to_save(KubeObject(metadata, status=status)))
    containers = [*pod.container_statuses, *pod.init_container_statuses]
    endings = [end for container in containers for end in (container.exit, container.last_exit) if end]
    assert [(end.exit_code, end.message) for end in endings] == [(1, kept)] * 4
    assert (
        saver._event_to_save(KubeObject(metadata, reason=min(POD_EVENT_REASONS), message=MESSAGE)).message
        == kept
    )


def test_the_bgp_password_of_a_nat_gateway_is_not_saved() -> None:
    spec = {"bgpSpeaker": {"asn": 65000, "password": "hunter2", "extraArgs": ["--auth-password=hunter2"]}}
    applied = {
        "kubectl.kubernetes.io/last-applied-configuration": msgspec.json.encode({"spec": spec}).decode()
    }
    gateway = KubeObject(Metadata("gw1", annotations=applied), spec=spec)
    saved = _to_save(VpcNatGateway.resource, gateway)
    assert saved.spec == {"bgpSpeaker": {"asn": 65000}}
    assert saved.annotations and b"hunter2" not in msgspec.json.encode(saved)


@pytest.mark.parametrize(
    ("error", "is_kept"),
    [
        ('plugin type="kube-ovn" failed (add): RPC failed', True),
        ('admission webhook "pod-ip-validating.kube-ovn.io" denied the request', True),
        ('admission webhook "policy.example.com" denied the request', False),
    ],
)
def test_an_event_of_any_object_keeps_only_an_error_of_kube_ovn(error: str, is_kept: bool) -> None:
    cluster = changed_model()
    saver = _Saver(cluster, cluster, None)  # type: ignore[arg-type]
    event = KubeObject(
        Metadata("web", namespace="shop"), reason="FailedCreate", message=f"{MESSAGE}: {error}"
    )
    assert saver._event_to_save(event).message == error * is_kept


def test_a_pod_keeps_only_the_subnets_of_its_manifest() -> None:
    cluster = changed_model()
    saver = _Saver(cluster, cluster, None)  # type: ignore[arg-type]
    subnets = {"ovn.kubernetes.io/logical_switch": "net1"}
    manifest = {"metadata": {"annotations": {**subnets, "token": "hunter2"}}, "spec": {"hostname": "hunter2"}}
    pod = KubeObject(Metadata("web", annotations={LAST_APPLIED: msgspec.json.encode(manifest).decode()}))
    saved = saver._pod_to_save(pod)
    assert applied_manifest(saved).annotations == subnets
    assert b"hunter2" not in msgspec.json.encode(saved)
