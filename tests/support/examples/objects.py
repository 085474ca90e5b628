"""Faults that an object of any kind can have."""

from functools import partial

from ko_tui.backend.network.objects import deletions, events, ignored, readiness, references
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import LONG_AGO, Example, patched

_DENIED = 'admission webhook "pod-ip-validating.kube-ovn.io" denied the request'


def _warn(cluster: ChangedCluster, message: str = "") -> None:
    event = {
        "metadata": {"namespace": "default", "name": "warning"},
        "involvedObject": {"apiVersion": "kubeovn.io/v1", "kind": "Subnet", "name": "join"},
        "type": "Warning",
        "reason": "Failed",
        "message": message,
        "count": 9,
        "lastTimestamp": cluster.session.info.taken_at,
    }
    cluster.add_object("Event", event)


def set_flag(cluster: ChangedCluster, argument: str) -> None:
    """Add an argument to kube-ovn-controller."""
    cluster.edit_object(
        "Deployment",
        "kube-system/kube-ovn-controller",
        lambda deployment: deployment["spec"]["template"]["spec"]["containers"][0]["args"].append(argument),
    )


def add_ignored_dns(cluster: ChangedCluster) -> None:
    set_flag(cluster, "--enable-lb=false")
    cluster.add_object("VpcDns", {"metadata": {"name": "dns2"}, "spec": {"vpc": "vpc2"}})


def add_ignored_eip(cluster: ChangedCluster) -> None:
    set_flag(cluster, "--enable-eip-snat=false")
    cluster.patch_object(
        "Pod", "default/server", metadata={"annotations": {"ovn.kubernetes.io/eip": "203.0.113.9"}}
    )


EXAMPLES = [
    Example(ignored.Ignored, "dns2", add_ignored_dns),
    Example(ignored.IgnoredAnnotation, "default/server", add_ignored_eip),
    Example(readiness.Unready, "vlan100", patched("Vlan", "vlan100", status={"conflict": True})),
    Example(references.BrokenReference, "vpc2", patched("Vpc", "vpc2", spec={"defaultSubnet": "gone"})),
    Example(
        deletions.StuckDeletion, "vpc2", patched("Vpc", "vpc2", metadata={"deletionTimestamp": LONG_AGO})
    ),
    Example(events.RepeatedWarning, "join", _warn),
    Example(events.WebhookDenial, "join", partial(_warn, message=_DENIED)),
]
