"""The Kubernetes objects of a large cluster. A pod has about 7 KB of JSON, with probes, volumes and managedFields."""

import copy
from collections.abc import Iterator, Sequence
from typing import Any

from tests.support.lab.api.controllers import running
from tests.support.lab.api.store import Object
from tests.support.lab.api.workloads import HASH, owner
from tests.support.lab.big.policy_objects import admin_policy_object, network_policy_object
from tests.support.lab.big.shape import (
    POD_PORT,
    SERVICE_PORT,
    App,
    Namespace,
    Pod,
    Policy,
    Shape,
    digest,
    ip_version,
)
from tests.support.lab.objects import custom, services
from tests.support.lab.objects.made import CREATED, new, template, uid
from tests.support.lab.topology import DEFAULT_VPC, Node, Subnet

_IMAGES_PER_NODE = 30
_TOKEN_SOURCES = [
    {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
    {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
    {
        "downwardAPI": {
            "items": [
                {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}}
            ]
        }
    },
]
_TOLERATIONS = [
    {
        "key": f"node.kubernetes.io/{key}",
        "operator": "Exists",
        "effect": "NoExecute",
        "tolerationSeconds": 300,
    }
    for key in ("not-ready", "unreachable")
]
_PROBE = {
    "httpGet": {"path": "/healthz", "port": POD_PORT, "scheme": "HTTP"},
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
}


def subnet_objects(shape: Shape) -> Iterator[Object]:
    for subnet in shape.subnets:
        item = _subnet(subnet, [space for space in shape.namespaces if space.subnet == subnet])
        if acls := shape.subnet_acls.get(subnet.name):
            item["spec"]["acls"] = [acl._asdict() for acl in acls]
        yield _managed(item)


def cluster_objects(shape: Shape) -> Iterator[Object]:
    """Yield all objects but those of the nodes."""
    yield from subnet_objects(shape)
    yield policy_object(shape.late_policy)
    for namespace in shape.namespaces:
        yield from namespace_objects(namespace)
    yield from (_managed(network_policy_object(policy)) for policy in shape.extra_policies)
    yield from (_managed(admin_policy_object(policy)) for policy in shape.admin_policies)


def namespace_objects(namespace: Namespace) -> Iterator[Object]:
    """Yield a namespace, and the objects of its workloads, Services and policies."""
    subnet = namespace.subnet
    yield new(
        "v1",
        "Namespace",
        namespace.name,
        labels={"kubernetes.io/metadata.name": namespace.name, **namespace.labels},
        annotations=_ovn(
            logical_switch=subnet.name, cidr=",".join(subnet.cidrs), exclude_ips=",".join(subnet.gateways)
        ),
        status={"phase": "Active"},
    )
    for app in namespace.apps:
        yield from map(_managed, (*workload_objects(app), *_service_objects(app)))
    yield from map(policy_object, namespace.policies)


def policy_object(policy: Policy) -> Object:
    return _managed(network_policy_object(policy.spec))


def node_objects(node: Node, pattern: Object, daemon_pods: Sequence[Object]) -> Iterator[Object]:
    """Yield a node like ``pattern``, its IP, and a pod like each of the DaemonSets' pods on that node."""
    item = _renamed(pattern, node.name)
    item["metadata"]["labels"] |= {"kubernetes.io/hostname": node.name}
    del item["metadata"]["labels"]["kube-ovn/role"]
    item["metadata"]["annotations"] |= node_annotations(node)
    item["status"] |= {
        "addresses": [{"type": "InternalIP", "address": node.ip}, {"type": "Hostname", "address": node.name}],
        "images": [
            {"names": [f"image-{n}@sha256:{digest(n)}", f"image-{n}:1"], "sizeBytes": 10**8}
            for n in range(_IMAGES_PER_NODE)
        ],
    }
    yield _managed(item)
    yield _managed(
        custom.ip_object(node.lsp, "join", (node.join4, node.join6), node.mac, node.name, "", node.name)
    )
    for daemon_pod in daemon_pods:
        daemon_set = daemon_pod["metadata"]["ownerReferences"][0]["name"]
        pod = _renamed(daemon_pod, f"{daemon_set}-{node.name.removeprefix('node-')}")
        pod["spec"]["nodeName"] = node.name
        running(pod, [node.ip], [node.ip])
        yield _managed(pod)


def node_annotations(node: Node) -> dict[str, str]:
    addresses = f"{node.join4},{node.join6}"
    return _ovn(chassis=node.chassis, ip_address=addresses, mac_address=node.mac, port_name=node.lsp)


def _subnet(subnet: Subnet, namespaces: Sequence[Namespace]) -> Object:
    item = custom.subnet_object(subnet)
    used = sum(len(namespace.pods) for namespace in namespaces)
    item["spec"] |= {"natOutgoing": True, "namespaces": [namespace.name for namespace in namespaces]}
    for version in map(ip_version, subnet.cidrs):
        item["status"][f"v{version}usingIPs"] = used
        item["status"][f"v{version}availableIPs"] -= used
    return item


def workload_objects(app: App) -> Iterator[Object]:
    """Yield a Deployment, its ReplicaSet, and its pods with their IP objects."""
    selector, count = {"app": app.name}, len(app.pods)
    labels = {**selector, "team": app.namespace}
    spec = {
        "replicas": count,
        "selector": {"matchLabels": selector},
        "template": template(labels, _pod_spec(app)),
    }
    status = {"observedGeneration": 1, "replicas": count, "readyReplicas": count, "availableReplicas": count}
    deployment = new(
        "apps/v1", "Deployment", app.name, app.namespace, labels=labels, spec=spec, status=status
    )
    replica_set = new(
        "apps/v1",
        "ReplicaSet",
        f"{app.name}-{app.template_hash}",
        app.namespace,
        labels={**labels, HASH: app.template_hash},
        ownerReferences=[owner(deployment, "Deployment")],
        spec=spec,
        status=status,
    )
    yield from (deployment, replica_set)
    for pod in app.pods:
        yield _pod(pod, replica_set)
        yield custom.ip_object(
            pod.lsp, pod.subnet.name, pod.ips, pod.mac, pod.node.name, pod.namespace, pod.name
        )


def _service_objects(app: App) -> Iterator[Object]:
    selector = {"app": app.name}
    port = {"name": "http", "protocol": "TCP"}
    service_ports = [{**port, "port": SERVICE_PORT, "targetPort": POD_PORT}]
    service = services.service_object(app.name, app.namespace, app.cluster_ips, service_ports, selector)
    service["metadata"]["annotations"] = _ovn(vpc=DEFAULT_VPC)
    yield service
    for index, version in enumerate(map(ip_version, app.cluster_ips)):
        endpoints = [
            services.endpoint([pod.ips[index]], pod.name, pod.namespace, pod.node.name) for pod in app.pods
        ]
        yield services.endpoint_slice(
            app.name, app.namespace, f"IPv{version}", [{**port, "port": POD_PORT}], endpoints
        )


def _pod_spec(app: App) -> Object:
    container = {
        "name": app.name,
        "image": f"{app.namespace}/{app.name}:1",
        "imagePullPolicy": "IfNotPresent",
        "ports": [{"name": "http", "containerPort": POD_PORT, "protocol": "TCP"}],
        "env": [{"name": f"SETTING_{n}", "value": digest(app.template_hash, n)[:16]} for n in range(8)],
        "readinessProbe": _PROBE,
        "livenessProbe": _PROBE,
        "resources": {
            "limits": {"cpu": "1", "memory": "512Mi"},
            "requests": {"cpu": "100m", "memory": "128Mi"},
        },
        "terminationMessagePath": "/dev/termination-log",
        "terminationMessagePolicy": "File",
    }
    return {"containers": [container], "terminationGracePeriodSeconds": 30, "securityContext": {}}


def _pod(pod: Pod, replica_set: Object) -> Object:
    token = f"kube-api-access-{digest(pod.lsp)[:5]}"
    mounts = [{"name": token, "readOnly": True, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}]
    spec = replica_set["spec"]["template"]["spec"]
    item = new(
        "v1",
        "Pod",
        pod.name,
        pod.namespace,
        labels={**replica_set["metadata"]["labels"], **pod.labels},
        annotations=_ovn(
            allocated="true",
            routed="true",
            cidr=",".join(pod.subnet.cidrs),
            gateway=",".join(pod.subnet.gateways),
            ip_address=",".join(pod.ips),
            mac_address=pod.mac,
            logical_router=DEFAULT_VPC,
            logical_switch=pod.subnet.name,
            pod_nic_type="veth-pair",
        ),
        ownerReferences=[owner(replica_set, "ReplicaSet")],
        spec={
            **spec,
            "containers": [{**spec["containers"][0], "volumeMounts": mounts}],
            "nodeName": pod.node.name,
            "serviceAccountName": "default",
            "volumes": [{"name": token, "projected": {"sources": _TOKEN_SOURCES, "defaultMode": 420}}],
            "tolerations": _TOLERATIONS,
        },
    )
    running(item, [pod.node.ip], list(pod.ips))
    status = item["status"]["containerStatuses"][0]
    status |= {"imageID": f"{status['image']}@sha256:{digest(status['image'])}", "volumeMounts": mounts}
    return item


def _ovn(**annotations: str) -> dict[str, str]:
    return {f"ovn.kubernetes.io/{key}": value for key, value in annotations.items()}


def _renamed(pattern: Object, name: str) -> Object:
    item = copy.deepcopy(pattern)
    item["metadata"] |= {"name": name, "uid": uid(item["kind"], name)}
    return item


def _managed(item: Object) -> Object:
    """Return an object with a record of who set its fields, which takes about as much room as the fields."""
    metadata = {key: item["metadata"].get(key) for key in ("labels", "annotations", "ownerReferences")}
    body = {key: value for key, value in item.items() if key not in ("apiVersion", "kind")}
    record = {
        "manager": "controller",
        "operation": "Update",
        "apiVersion": item["apiVersion"],
        "time": CREATED,
        "fieldsType": "FieldsV1",
        "fieldsV1": _field_set(body | {"metadata": metadata}),
    }
    item["metadata"]["managedFields"] = [record]
    return item


def _field_set(value: Any) -> Object:
    if isinstance(value, dict):
        return {f"f:{key}": _field_set(child) for key, child in value.items()}
    members = value if isinstance(value, list) else []
    return {
        f'k:{{"{key}":"{member[key]}"}}': {".": {}, **_field_set(member)}
        for member in members
        for key in ("name", "type")
        if isinstance(member, dict) and key in member
    }
