"""Write what the annotations of a pod change, and find the objects that depend on its labels."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.kinds import PORT_SETTINGS
from ko_tui.backend.finding import Finding
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.reach.listing import list_objects
from ko_tui.backend.views import Pod, Service
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.northbound import NorthboundTransaction
from ko_tui.backend.what_if.notes import missing_object_notes
from ko_tui.backend.what_if.policies import POLICY_ID_KEYS


def put_pod(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the security groups and port security of a pod's ports.

    Raises UnsupportedChangeError if another annotation of Kube-OVN changes.
    """
    pod = Pod(manifest.as_object())
    changed = _changed_keys(manifest.old.annotations, manifest.annotations)
    for nic in pod_endpoints(pod.raw):
        transaction.notes += missing_object_notes(
            cluster, "SecurityGroup", nic.security_groups, transaction.findings
        )
        annotations = sorted(name for name in changed if name.startswith(f"{nic.provider}.kubernetes.io/"))
        for name in annotations:
            if not name.endswith(PORT_SETTINGS):
                raise cannot_apply(f"Pod {pod.key}: metadata.annotations.{name}")
        if annotations:
            _put_port(pod, nic, transaction)


def _put_port(pod: Pod, nic: Endpoint, transaction: NorthboundTransaction) -> None:
    port_security = []
    if pod.ovn_annotation("port_security", nic.provider) == "true":
        virtual_ips = split_addresses(pod.ovn_annotation("port_vips", nic.provider))
        port_security = [" ".join((nic.mac, *nic.ips, *virtual_ips))]
    for port in transaction.database.find("Logical_Switch_Port", ("external_ids",), record=nic.lsp):
        external_ids = {
            key: value for key, value in port["external_ids"].items() if "associated_sg_" not in key
        }
        external_ids |= {f"associated_sg_{group}": "true" for group in nic.security_groups}
        external_ids["security_groups"] = "/".join(nic.security_groups)
        columns = {"port_security": port_security, "external_ids": external_ids}
        transaction.change("Logical_Switch_Port", {"name": nic.lsp}, columns)


def dependent_objects(
    cluster: Cluster, pod: ObjectManifest, findings: list[Finding]
) -> Iterator[ObjectManifest]:
    """Yield the objects that Kube-OVN writes again after a pod changes.

    These are the policies and Services that mention a changed label, and the security groups that the pod joins or
    leaves. A failure to list them goes to ``findings``.
    """
    labels = _changed_keys(pod.old.labels, pod.labels)
    for kind in POLICY_ID_KEYS:
        for policy in list_objects(cluster, kind, findings) or ():
            if _mentions(policy.spec, labels):
                yield ObjectManifest.of(kind, policy)
    for service in list_objects(cluster, "Service", findings, namespace=pod.namespace) or ():
        if _mentions(Service(service).selector, labels):
            yield ObjectManifest.of("Service", service)
    changed_groups = _security_groups(pod.old) ^ _security_groups(pod.as_object())
    for group in list_objects(cluster, "SecurityGroup", findings) or ():
        if group.name in changed_groups:
            yield ObjectManifest.of("SecurityGroup", group)


def _changed_keys(old: Mapping[str, str], new: Mapping[str, str]) -> set[str]:
    return {key for key, _ in old.items() ^ new.items()}


def _mentions(fields: Mapping[str, object], labels: set[str]) -> bool:
    """Return whether the name of a label is a key or value at any depth. A false positive only costs time."""
    text = str(fields)
    return any(repr(label) in text for label in labels)


def _security_groups(pod: KubeObject) -> set[str]:
    return {group for nic in pod_endpoints(pod) for group in nic.security_groups}
