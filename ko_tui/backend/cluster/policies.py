"""The objects related to an endpoint: policies that select it, Services that send to it, its interface; as YAML too.

Facts: Kubernetes API reference (NetworkPolicy, EndpointSlice, label selectors), the network policy API's subjects,
kube-ovn pkg/apis/kubeovn/v1 (SecurityGroup, Subnet), ovs-vswitchd.conf.db(5) (Interface).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from math import inf
from typing import Any

import msgspec
from msgspec import Struct

from ko_tui.backend.cluster.connection import Connection, check
from ko_tui.backend.cluster.endpoints import Endpoint, by_address, pod_endpoints
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    ENDPOINT_SLICES,
    KUBE_OVN_KINDS,
    NAMESPACES,
    NETWORK_POLICIES,
    NODES,
    PODS,
    SERVICES,
    SUBNETS,
    VMIS,
    NotFound,
    Resource,
)
from ko_tui.catalog import has_text, text_for
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import join, plural, tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.ovn.packet import split_port
from ko_tui.util.regex import regex

_SERVICE = "kubernetes.io/service-name"  # the label of an EndpointSlice
_BACKENDS = regex(r"\bbackends=([^;)]+)")
_GROUP = "policy.networking.k8s.io"
# Cluster-wide policies, in the order in which they decide: two before NetworkPolicies, one after.
WIDE: tuple[tuple[str, Resource], ...] = tuple(
    (kind, Resource(_GROUP, version, plural, namespaced=False))
    for kind, version, plural in (
        ("ClusterNetworkPolicy", "v1alpha2", "clusternetworkpolicies"),
        ("AdminNetworkPolicy", "v1alpha1", "adminnetworkpolicies"),
        ("BaselineAdminNetworkPolicy", "v1alpha1", "baselineadminnetworkpolicies"),
    )
)
_COLUMNS = "name,type,ofport,link_state,admin_state,error,mac_in_use,mtu,ingress_policing_rate,external_ids,statistics"
LIST_INTERFACES = ("ovs-vsctl", "--timeout=10", "--format=json", f"--columns={_COLUMNS}", "list", "Interface")


class RelatedObject(Struct, frozen=True):
    """An object that affects an endpoint: its ``kind``, ``name`` (with namespace), and in ``words`` how."""

    kind: str
    name: str
    words: str


OPERATORS: dict[str, Callable[[str | None, Sequence[str]], bool]] = {
    "In": lambda label, values: label in values,
    "NotIn": lambda label, values: label not in values,
    "Exists": lambda label, _: label is not None,
    "DoesNotExist": lambda label, _: label is None,
}
"""Operators of a LabelSelector, for a label's value (None: not there)."""


def selects(selector: Mapping[str, Any] | None, labels: Mapping[str, str]) -> bool:
    """Return whether a LabelSelector matches; an empty one matches everything, None nothing."""
    if selector is None:
        return False
    if any(labels.get(name) != value for name, value in (selector.get("matchLabels") or {}).items()):
        return False
    return all(
        (test := OPERATORS.get(str(each.get("operator")))) is not None
        and test(labels.get(str(each.get("key"))), each.get("values") or [])
        for each in selector.get("matchExpressions") or []
    )


def services_of(cluster: Connection, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the Services that send to a pod, by selector and by EndpointSlice, and where the two disagree.

    Raises ClusterError kinds.
    """
    pod = cluster.source.get(PODS, endpoint.namespace, endpoint.name)
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoint.namespace).items
    services = []
    for service in cluster.source.list(SERVICES, namespace=endpoint.namespace).items:
        selector = service.spec.get("selector") or {}
        selected = bool(selector) and selects({"matchLabels": selector}, pod.labels)
        states = [
            f"{address} {'ready' if ready else tr('not ready')}"
            for address, ready in backends(slices, service.name)
            if address in endpoint.ips
        ]
        if selected and states:
            words = tr("selects it; its EndpointSlice has {states}", states=", ".join(states))
        elif selected:
            words = tr("selects it, but no EndpointSlice has its address")
        elif states:
            words = tr("does not select it, but its EndpointSlice has {states}", states=", ".join(states))
        else:
            continue
        services.append(RelatedObject("Service", service.key, words))
    return services


def backends_of(cluster: Connection, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the backends of a Service: the addresses of its EndpointSlices. Raises ClusterError kinds."""
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoint.namespace).items
    own = (end for end in cluster.inventory().endpoints if end.namespace == endpoint.namespace)
    pods = by_address(own)
    late = tr("not ready: gets no new connections")
    return [
        RelatedObject(
            "Backend",
            address,
            join(", ", [*(pod.key for pod in pods.get(address, ())), "ready" if ready else late]),
        )
        for address, ready in backends(slices, endpoint.name)
    ]


def backends(slices: Sequence[KubeObject], service: str) -> list[tuple[str, bool]]:
    """Return the addresses behind a Service, each with whether it is ready."""
    return [
        (str(address), (each.get("conditions") or {}).get("ready") is not False)
        for one in slices
        if one.labels.get(_SERVICE) == service
        for each in one.endpoints or []
        for address in each.get("addresses") or []
    ]


def interface_of(cluster: Connection, endpoint: Endpoint) -> list[Row]:
    """Return the Interface rows on the endpoint's node that carry its logical port.

    Raises ClusterError kinds: no Open vSwitch pod there, a saved cluster that does not hold it.
    """
    run = cluster.run(cluster.ovs(endpoint.node), LIST_INTERFACES, timeout=15)
    rows = parse_table(check(run).stdout)
    return [row for row in rows if (row["external_ids"] or {}).get("iface-id") == endpoint.lsp]


def listed(cluster: Connection, resource: Resource, namespace: str | None) -> Sequence[KubeObject]:
    """Return all objects of a kind; none when this cluster does not have the kind."""
    try:
        return cluster.source.list(resource, namespace=namespace).items
    except NotFound:
        return ()


def namespace_labels(cluster: Connection, namespace: str) -> Mapping[str, str]:
    """Return the labels of a namespace, at most a minute old. Raises ClusterError kinds."""
    ask: Callable[[], KubeObject] = lambda: cluster.source.get(NAMESPACES, "", namespace)  # noqa: E731
    return cluster.answers.get(("namespace-labels", namespace), ask, max_age=60).value.labels


def applies(cluster: Connection, kind: str, policy: KubeObject, pod: KubeObject) -> bool:
    """Return whether a policy of any kind, or a security group, applies to a pod."""
    if kind == "SecurityGroup":
        return any(policy.name in end.security_groups for end in pod_endpoints(pod))
    if kind == "NetworkPolicy":
        return policy.namespace == pod.namespace and selects(policy.spec.get("podSelector") or {}, pod.labels)
    return _subject_is(cluster, policy.spec.get("subject") or {}, pod)


def _subject_is(cluster: Connection, subject: Mapping[str, Any], pod: KubeObject) -> bool:
    """Return whether a cluster-wide policy applies to this pod."""

    if subject.get("namespaces") is not None:
        return selects(subject["namespaces"], namespace_labels(cluster, pod.namespace))
    pods = subject.get("pods")
    if not isinstance(pods, Mapping) or not selects(pods.get("podSelector") or {}, pod.labels):
        return False
    return selects(pods.get("namespaceSelector") or {}, namespace_labels(cluster, pod.namespace))


def refusals_of_subnet(cluster: Connection, name: str) -> str:
    """Return what the pod's subnet itself refuses, in words; "" when nothing."""
    try:
        spec = cluster.source.get(SUBNETS, "", name).spec
    except NotFound:
        return ""
    parts = []
    if spec.get("acls"):
        parts.append(plural(len(spec["acls"]), "{count} ACL of its own", "{count} ACLs of its own"))
    if spec.get("private"):
        allowed = ", ".join(map(str, spec.get("allowSubnets") or []))
        parts.append(
            tr("private: only {allowed} may connect", allowed=allowed)
            if allowed
            else tr("private: other subnets cannot connect")
        )
    return join("; ", parts)


# Shown as facts of the endpoint already.
FACTS = frozenset({"ip_address", "mac_address", "logical_switch", "logical_router", "cidr", "gateway", "vpc"})


def annotation_words(notes: Mapping[str, str], provider: str) -> list[tuple[str, str]]:
    """Return key and meaning of Kube-OVN's annotations of one NIC; of unknown keys the value.

    The meanings are ``cluster.annotation.KEY``, after kube-ovn's pkg/util/const.go. Addresses, switch and router are
    left out: they are fields of the endpoint.
    """
    prefix = f"{provider}.kubernetes.io/"
    words = []
    for name, value in sorted(notes.items()):
        if name.startswith(prefix):
            key = name.removeprefix(prefix)
            if key not in FACTS and value:
                meaning = f"cluster.annotation.{key}"
                words.append((key, text_for(meaning, value=value) if has_text(meaning) else value))
        elif has_text(meaning := f"cluster.annotation.{name}"):
            words.append((name.partition("/")[2], text_for(meaning, value=value)))
    return words


# -- Manifests of the objects that an explanation names --

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
PORT_SETTINGS = (
    "/security_groups",
    "/port_security",
    "/port_vips",
)  # annotations that may change while a pod runs
KINDS: dict[str, Resource] = {
    "Pod": PODS,
    "Node": NODES,
    "Service": SERVICES,
    "NetworkPolicy": NETWORK_POLICIES,
    "VirtualMachine": VMIS,
    **KUBE_OVN_KINDS,
    **dict(WIDE),
}


def manifest(cluster: Connection, thing: ObjectRef) -> tuple[str, str]:
    """Return title and YAML of an object: of the nearest owner in Kubernetes, else of its northbound row.

    Raises ClusterError kinds.
    """
    owner = kubernetes_owner(thing)
    title, content = _from_kubernetes(cluster, owner, may_miss=bool(thing.uuid)) if owner else ("", {})
    if not content:
        title, content = _from_northbound(cluster, thing)
    return title, as_yaml(content)


def as_yaml(content: Mapping[str, Any]) -> str:
    """Return an object as YAML, its fields in their own order."""
    import yaml

    text = yaml.safe_dump(content, sort_keys=False, allow_unicode=True, default_flow_style=False, width=100)
    return str(text)


def kubernetes_owner(thing: ObjectRef) -> ObjectRef | None:
    """Return the last Kubernetes object in a chain of owners; None when there is none."""
    last = None
    owner: ObjectRef | None = thing
    while owner is not None:
        if owner.kind in KINDS and owner.name:
            last = owner
        owner = owner.owner
    return last


def _from_kubernetes(cluster: Connection, owner: ObjectRef, *, may_miss: bool) -> tuple[str, dict[str, Any]]:
    """Return title and content of a Kubernetes object; empty ones when it is missing and ``may_miss``."""
    resource = KINDS[owner.kind]
    try:
        thing = cluster.source.get(resource, owner.namespace if resource.namespaced else "", owner.name)
    except NotFound:
        if not may_miss:
            raise
        return "", {}
    return f"{owner.kind} {thing.key}", content_of(owner.kind, thing)


def content_of(kind: str, thing: KubeObject, *, to_apply: bool = False) -> dict[str, Any]:
    """Return an object as the API has it; with ``to_apply`` without what only the server writes."""
    resource = KINDS[kind]
    notes = thing.annotations
    own = thing.metadata
    last = KubeObject()  # kubectl apply removes what the last file had and this one lacks
    with suppress(msgspec.MsgspecError):
        last = msgspec.json.decode(notes.get(LAST_APPLIED, "{}"), type=KubeObject)
    metadata = {
        "name": thing.name,
        "namespace": thing.namespace,
        "uid": "" if to_apply else own.uid,
        "creationTimestamp": "" if to_apply else own.creation_timestamp,
        "labels": thing.labels,
        "annotations": {
            k: v
            for k, v in notes.items()
            if not to_apply
            or (k.endswith(PORT_SETTINGS) or k in last.annotations if kind == "Pod" else k != LAST_APPLIED)
        },
    }
    content = {
        "apiVersion": f"{resource.group}/{resource.version}".lstrip("/"),
        "kind": kind if resource is not VMIS else "VirtualMachineInstance",
        "metadata": {name: value for name, value in metadata.items() if value},
        "spec": {} if to_apply and kind == "Pod" and not last.spec else thing.spec,
        "status": {} if to_apply else thing.status,
    }
    return {name: value for name, value in content.items() if value}


def _from_northbound(cluster: Connection, thing: ObjectRef) -> tuple[str, dict[str, Any]]:
    rows = cluster.rows("nb", thing.kind, record=thing.uuid).value if thing.uuid else []
    if not rows:
        raise ClusterError(
            tr("{kind} {uuid} no longer exists in the northbound database.")
            if thing.uuid
            else tr("Unsupported kind of object: {kind}."),
            tr("Trace again.") if thing.uuid else tr("See the Console."),
            title=tr("The object cannot be shown"),
            kind=thing.kind,
            uuid=thing.uuid,
        )
    return f"{thing.kind} {thing.name or thing.uuid[:8]}", {thing.kind: msgspec.to_builtins(rows[0])}


# -- The endpoints that OVN's load balancers choose among, and those that Kubernetes has removed from the Service --
# kube-ovn-controller copies them (kube-ovn pkg/controller/endpoint.go), as a rule within a second.


def balanced_among(trace: Trace) -> Sequence[str]:
    """Return the endpoints that the first load balancer of a trace chooses among."""
    backends = next(filter(None, map(_BACKENDS.search, trace.actions)), None)
    return backends[1].split(",") if backends else []


def host_of(endpoint: str) -> str:
    """Return the address of ``10.16.0.5:80`` or ``[fd00::5]:80``; an address alone as it is."""
    return split_port(endpoint)[0]


def _slices(cluster: Connection, namespace: str, name: str, max_age: float = 10.0) -> Sequence[KubeObject]:
    """Return the EndpointSlices of a Service, none where they cannot be read."""

    def ask() -> Sequence[KubeObject]:
        selector = f"{_SERVICE}={name}"
        return cluster.source.list(ENDPOINT_SLICES, namespace=namespace, label_selector=selector).items

    with suppress(KoError):
        return cluster.answers.get(("endpoint slices", namespace, name), ask, max_age=max_age).value
    return ()


def nodes_behind(cluster: Connection, service: Endpoint) -> set[str]:
    """Return the nodes of a Service's endpoints."""
    slices = _slices(cluster, service.namespace, service.name) if service.kind == "service" else ()
    return {str(end["nodeName"]) for one in slices for end in one.endpoints or () if end.get("nodeName")}


def pods_behind(cluster: Connection, service: Endpoint) -> dict[str, str]:
    """Return address -> pod of a Service's endpoints."""
    slices = _slices(cluster, service.namespace, service.name) if service.kind == "service" else ()
    ends = [end for one in slices for end in one.endpoints or () if end.get("targetRef")]
    name = "{0[namespace]}/{0[name]}".format
    return {str(address): name(end["targetRef"]) for end in ends for address in end.get("addresses") or ()}


def stale_endpoints(cluster: Connection, namespace: str, name: str, endpoints: Iterable[str]) -> list[str]:
    """Return those of a load balancer's endpoints whose address and port no EndpointSlice of the Service has.

    Returns none where the EndpointSlices cannot be read, or where the Service has no endpoint.
    """
    stale = list(endpoints)
    for max_age in (10.0, 1.0) if cluster.live else (inf,):  # an endpoint may be newer than the first answer
        current = current_endpoints(cluster, namespace, name, max_age) if stale else set()
        stale = [one for one in stale if current and split_port(one) not in current]
    return stale


def current_endpoints(
    cluster: Connection, namespace: str, name: str, max_age: float = 10.0
) -> set[tuple[str, str]]:
    """Return the address and port of each endpoint in a Service's EndpointSlices; port "" stands for any."""
    return {
        (address, port)
        for one in _slices(cluster, namespace, name, max_age)
        for address, _ in backends([one], name)
        for port in ("", *(str(port.get("port")) for port in one.ports or []))
    }


def offline_endpoints(cluster: Connection, namespace: str, name: str) -> list[str]:
    """Return the addresses of a Service's endpoints that OVN's health check has taken out (ovn-sb(5), Service_Monitor).

    Raises ClusterError kinds.
    """
    current = current_endpoints(cluster, namespace, name)
    checked = cluster.rows("sb", "Service_Monitor", ("ip", "port"), where=("status=offline",)).value
    return sorted({str(row["ip"]) for row in checked if (str(row["ip"]), str(row["port"])) in current})
