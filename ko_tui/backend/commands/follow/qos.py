"""Name the setting behind a qdisc or tc filter that drops packets."""

from collections.abc import Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.source import NODES, PODS
from ko_tui.backend.commands.follow.model import CapturePoint, cause
from ko_tui.backend.commands.follow.traffic_control import TcDrops
from ko_tui.backend.model.facts.switch_ports import interface_of
from ko_tui.backend.model.finding import Finding
from ko_tui.errors import KoError

# Qdisc -> the annotations by which Kube-OVN creates it on a port (pkg/ovs/ovs-vsctl_linux.go, 1.15).
_ANNOTATIONS = {"htb": ("ingress_rate",), "netem": ("loss", "limit", "latency", "jitter")}


def explain_tc_drops(drops: TcDrops, point: CapturePoint) -> Finding:
    """Return the cause for the drops at a point: an annotation of its pod or node, or else the qdisc or filter."""
    hook = drops.hook
    if not hook.stack.netns and (finding := _check_port_settings(drops, point)):
        return finding
    if drops.tc_filter is None:
        return cause("queue", name=hook.owner, interface=drops.qdisc.interface, kind=drops.qdisc.kind)
    place = {"name": hook.owner, "interface": hook.interface, "direction": hook.direction}
    if rate := drops.tc_filter.police_rate:
        return cause("tc_police", rate=rate, **place)
    return cause("tc_filter", filter=drops.tc_filter.label, **place)


def _check_port_settings(drops: TcDrops, point: CapturePoint) -> Finding | None:
    cluster = drops.hook.kernels.cluster
    try:
        endpoint = _endpoint_at(cluster, point)
        if endpoint is None:
            return None
        if drops.tc_filter is None:
            return _check_annotations(cluster, endpoint, _ANNOTATIONS.get(drops.qdisc.kind, ()), drops)
        return _check_policing(cluster, endpoint, drops) if drops.tc_filter.police_rate else None
    except KoError as error:  # the qdisc or filter itself is named then
        note_missed(error)
        return None


def _check_policing(cluster: Cluster, endpoint: Endpoint, drops: TcDrops) -> Finding | None:
    hook = drops.hook
    rates = {row["name"]: row["ingress_policing_rate"] for row in interface_of(cluster, endpoint)}
    rate = rates.get(hook.interface)
    if not rate or hook.direction != "ingress":
        return None
    return _check_annotations(cluster, endpoint, ("egress_rate",), drops) or cause(
        "policing", node=hook.owner, interface=hook.interface, rate=rate
    )


def _check_annotations(
    cluster: Cluster, endpoint: Endpoint, settings: tuple[str, ...], drops: TcDrops
) -> Finding | None:
    annotations = _annotations(cluster, endpoint) if settings else {}
    for setting in settings:
        annotation = f"{endpoint.provider}.kubernetes.io/{setting}"
        if annotations.get(annotation, "") not in ("", "0"):
            return cause(
                "rate_annotation" if setting.endswith("_rate") else "netem_annotation",
                node=endpoint.node,
                name=endpoint.name if endpoint.kind == "node" else f"{endpoint.namespace}/{endpoint.name}",
                interface=drops.hook.interface,
                annotation=annotation,
                value=annotations[annotation],
            )
    return None


def _endpoint_at(cluster: Cluster, point: CapturePoint) -> Endpoint | None:
    key = f"node/{point.node}" if point.kind == "node" else point.name
    endpoints = (nic for endpoint in cluster.inventory().endpoints for nic in (endpoint, *endpoint.attached))
    return next((endpoint for endpoint in endpoints if endpoint.key == key), None)


def _annotations(cluster: Cluster, endpoint: Endpoint) -> Mapping[str, str]:
    resource = NODES if endpoint.kind == "node" else PODS
    return cluster.source.get(resource, endpoint.namespace, endpoint.name).annotations
