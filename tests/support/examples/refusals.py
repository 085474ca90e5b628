"""Pods that kube-ovn-controller does not set up."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.subnets.refusals import addresses, check, subnets
from ko_tui.backend.network.subnets.refusals.annotations import (
    InvalidAnnotation,
    MissingAttachment,
    MissingObject,
)
from tests.support.causes.pods import ovn
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import ESTABLISHED, Example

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


EXAMPLES = [
    _refused(InvalidAnnotation, ovn(mac_address="zz")),
    _refused(MissingAttachment, {"k8s.v1.cni.cncf.io/networks": "gone"}),
    _refused(MissingObject, ovn(vip="gone")),
    _refused(subnets.MissingSubnet, ovn(logical_switch="gone")),
    _refused(subnets.UnreadySubnet, {}, 'not found logical switch "ovn-default"'),
    _refused(addresses.OutOfRange, ovn(ip_address="10.99.0.5")),
    _refused(addresses.AddressTaken, ovn(ip_address="10.16.0.12")),
    _refused(addresses.ListUnavailable, ovn(ip_pool="10.16.0.12,10.99.0.5")),
    _refused(check.Refused, {}, "etcd is read-only"),
    _refused(check.NotFound, {}, 'vpc.kubeovn.io "gone" not found'),
]
