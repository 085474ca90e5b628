"""Pods that kube-ovn-controller does not set up."""

from collections.abc import Mapping

from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.subnets.ip_objects import ReassignedAddress
from ko_tui.backend.network.subnets.refusals import addresses, check, subnets
from ko_tui.backend.network.subnets.refusals.annotations import (
    InvalidAnnotation,
    MissingAttachment,
    MissingObject,
)
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed
from ko_tui.backend.network.subnets.refusals.providers import OtherProvider
from tests.support.causes.pods import ovn
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import ESTABLISHED, Example, patched

POD = "default/late"
_NAME = {"namespace": "default", "name": "late"}


def _refused(problem: type[Problem], request: Mapping[str, str], error: str = "") -> Example:
    def change(cluster: ChangedCluster) -> None:
        metadata = _NAME | ESTABLISHED
        cluster.add_object(
            "Pod",
            {
                "metadata": {**metadata, "annotations": request},
                "spec": {"nodeName": "kube-ovn-worker"},
                "status": {"phase": "Pending"},
            },
        )
        if error:
            event = {"type": "Warning", "reason": "AcquireAddressFailed", "message": error}
            cluster.add_object(
                "Event", {"metadata": metadata, "involvedObject": {"kind": "Pod", **_NAME}, **event}
            )

    return Example(problem, POD, change, pod=POD)


def fail_sandbox(cluster: ChangedCluster, key: str, error: str) -> None:
    """Make a pod wait for its sandbox, with an error of kube-ovn-cni."""
    status = {"phase": "Pending", "podIP": "", "podIPs": [], "conditions": []}
    patched("Pod", key, status=status)(cluster)
    message = f'plugin type="kube-ovn" failed (add): RPC failed; request ip return 500 {error}'
    add_event(cluster, key, type="Warning", reason="FailedCreatePodSandBox", message=message)


def add_event(cluster: ChangedCluster, key: str, **fields: str) -> None:
    """Set the latest event of a pod."""
    namespace, name = key.split("/")
    pod = {"namespace": namespace, "name": name}
    metadata = {**pod, "creationTimestamp": "2099-01-01T00:00:00Z"}
    cluster.add_object("Event", {"metadata": metadata, "involvedObject": {"kind": "Pod", **pod}, **fields})


def _with_misspelled_provider(cluster: ChangedCluster) -> None:
    config = '{"type": "kube-ovn", "provider": "net1.ovn"}'
    cluster.patch_object("NetworkAttachmentDefinition", "default/net1", spec={"config": config})
    fail_sandbox(cluster, "default/multi", "no address allocated to pod default/multi provider net1.ovn")


EXAMPLES = [
    Example(OtherProvider, "default/multi", _with_misspelled_provider, pod="default/multi"),
    Example(
        SetupFailed,
        "default/server",
        lambda cluster: fail_sandbox(cluster, "default/server", "failed to open netns"),
        pod="default/server",
    ),
    Example(
        ReassignedAddress,
        "default/server",
        patched("Pod", "default/server", status={"podIP": "10.16.0.99", "podIPs": [{"ip": "10.16.0.99"}]}),
        pod="default/server",
    ),
    _refused(InvalidAnnotation, ovn(mac_address="zz")),
    _refused(MissingAttachment, {"k8s.v1.cni.cncf.io/networks": "gone"}),
    _refused(MissingObject, ovn(vip="gone")),
    _refused(subnets.MissingSubnet, ovn(logical_switch="gone")),
    _refused(subnets.UnreadySubnet, {}, 'not found logical switch "ovn-default"'),
    _refused(addresses.OutOfRange, ovn(ip_address="10.99.0.5")),
    _refused(addresses.AddressTaken, ovn(ip_address="10.16.0.12")),
    _refused(addresses.ListUnavailable, ovn(ip_pool="10.16.0.12,10.99.0.5")),
    _refused(check.Refused, {}, "etcd is read-only"),
]
