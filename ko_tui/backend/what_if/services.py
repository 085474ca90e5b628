"""Services as virtual addresses of load balancers, and what the labels and annotations of a pod change.

Source: kube-ovn pkg/controller/endpoint.go, endpoint_slice.go and vpc.go.
"""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import pod_endpoints
from ko_tui.backend.cluster.kinds import KINDS, PORT_SETTINGS
from ko_tui.backend.cluster.lookup import list_or_empty
from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.networks import missing
from ko_tui.backend.what_if.northbound import NorthboundTransaction
from ko_tui.backend.what_if.policies import KINDS as POLICIES
from ko_tui.backend.what_if.policies import Workloads, note_selected
from ko_tui.ovn.packet import with_port


def put_service(cluster: Cluster, service: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write the ports and endpoints of a Service with a selector. Raises Unsupported."""
    spec = service.spec
    workloads = Workloads(cluster, to.notes)
    if not spec.get("selector") or not spec.get("clusterIPs"):
        raise cannot_apply(f"Service {service.key} without selector or cluster IP")
    selector = {"matchLabels": spec["selector"]}
    ends = [end for end in workloads.pods(selector, None, service.namespace) if end.ready]
    note_selected(service, ends, selector, to)
    vpc = ends[0].vpc if ends else DEFAULT_VPC
    lasting = spec.get("sessionAffinity") == "ClientIP"
    name = f"cluster-{{}}-{'session-' * lasting}loadbalancer"
    name = name if vpc == DEFAULT_VPC else f"vpc-{vpc}-{{}}-{'sess-' * lasting}load"
    for balancer in to.database.table("Load_Balancer").rows():
        vips = {
            vip: behind for vip, behind in balancer["vips"].items() if host_of(vip) not in spec["clusterIPs"]
        }
        for port in spec.get("ports") or []:
            protocol = str(port.get("protocol") or "TCP").lower()
            target = port.get("targetPort") or port["port"]
            number = workloads.port(service.namespace, target) if isinstance(target, str) else target
            if balancer["name"] != name.format(protocol) or number is None:
                continue
            for address in spec["clusterIPs"]:
                own = [
                    with_port(ip, number) for end in ends for ip in end.ips if (":" in ip) == (":" in address)
                ]
                if own:
                    vips[with_port(address, port["port"])] = ",".join(own)
        if vips != balancer["vips"]:
            to.change("Load_Balancer", {"_uuid": balancer["_uuid"]}, {"vips": vips})


def put_pod(cluster: Cluster, pod: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write what the annotations of a pod set in its ports. Raises Unsupported for another annotation of Kube-OVN."""
    changed = {name for name, _ in pod.old.annotations.items() ^ pod.annotations.items()}
    for end in pod_endpoints(pod.as_object()):
        to.notes += missing(cluster, "SecurityGroup", *end.security_groups)
        prefix = f"{end.provider}.kubernetes.io/"
        own = {name for name in changed if name.startswith(prefix)}
        if unknown := sorted(name for name in own if not name.endswith(PORT_SETTINGS)):
            raise cannot_apply(f"Pod {pod.key}: metadata.annotations.{unknown[0]}")
        for row in to.database.find("Logical_Switch_Port", ("external_ids",), record=end.lsp) if own else ():
            ids = {key: value for key, value in row["external_ids"].items() if "associated_sg_" not in key}
            ids |= {f"associated_sg_{name}": "true" for name in end.security_groups}
            ids["security_groups"] = "/".join(end.security_groups)
            allowed = [
                " ".join((end.mac, *end.ips, *split_addresses(pod.annotations.get(f"{prefix}port_vips", ""))))
            ]
            secured = allowed if pod.annotations.get(f"{prefix}port_security") == "true" else []
            to.change(
                "Logical_Switch_Port", {"name": end.lsp}, {"port_security": secured, "external_ids": ids}
            )


def affected_by(cluster: Cluster, pod: ObjectManifest) -> Iterator[ObjectManifest]:
    """Yield the policies and Services that name a changed label of a pod, and the groups that it joins or leaves."""
    names = {name for name, _ in pod.old.labels.items() ^ pod.labels.items()}
    old, new = (
        {g for end in pod_endpoints(one) for g in end.security_groups} for one in (pod.old, pod.as_object())
    )
    for kind in (*POLICIES, "Service", "SecurityGroup"):
        for each in list_or_empty(
            cluster, KINDS[kind], namespace=pod.namespace if kind == "Service" else None
        ):
            named = any(
                repr(name) in str(each.spec.get("selector", "") if kind == "Service" else each.spec)
                for name in names
            )
            if each.name in old ^ new if kind == "SecurityGroup" else named:
                yield ObjectManifest.of(kind, each)
