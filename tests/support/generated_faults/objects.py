"""Changes of Kubernetes objects. No controller runs in this lab, so each change also writes its rows."""

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from typing import Any

from tests.support.generated_faults.change import Change, Draw, shell, together
from tests.support.generated_faults.connections import DNS, WEB
from tests.support.generated_faults.databases import added_rows, endpoint, northbound
from tests.support.generated_faults.network import nat_command
from tests.support.lab.objects.services import slice_name
from tests.support.lab.recorded import ACL_TIER, policy_rows
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, NetworkPolicy, Service, pod
from tests.support.recordings import FlatRow

Object = dict[str, Any]
_VENDOR = {"vendor": "kube-ovn"}
_ENTRIES = {"acls": r"acls|ACL \d+ of", "policyRoutes": r"policyRoutes|Policy route \d+ of"}


def edited(kind: str, name: str, namespace: str, edit: Callable[[Object], None]) -> Change:
    """Return a change of one object, without its rows."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        before = lab.get(kind, name, namespace)
        del before["metadata"]["resourceVersion"]
        lab.patch(kind, name, namespace, edit)
        stack.callback(lab.patch, kind, name, namespace, lambda _: before)

    return Change(f"edit {kind} {name}", apply, (name,))


def without_load_balancers() -> Change:
    """Return the change that leaves Services to kube-proxy."""

    def edit(item: Object) -> None:
        args = item["spec"]["template"]["spec"]["containers"][0]["args"]
        args[args.index("--enable-lb=true")] = "--enable-lb=false"

    commands = (
        f"lb-del cluster-{protocol}{kind}-loadbalancer"
        for protocol in ("tcp", "udp", "sctp")
        for kind in ("", "-session")
    )
    parts = [
        edited("Deployment", "kube-ovn-controller", "kube-system", edit),
        northbound(" -- ".join(commands)),
    ]
    return together("kube-ovn-controller: --enable-lb=false", parts)


def _append(kind: str, name: str, field: str, entry: Object, row: FlatRow) -> Change:
    edit = edited(kind, name, "", lambda item: item["spec"].setdefault(field, []).append(entry))
    parts = [edit, added_rows([row])]
    return together(f"{kind} {name}: add {entry} to {field}", parts, f"{kind} {name}", _ENTRIES[field])


def _subnet_acl(draw: Draw) -> Change:
    name = draw.subnet.name
    entry = {
        "direction": draw.one("from-lport", "to-lport"),
        "priority": draw.number(1000, 1999),
        "match": draw.ovn_match(),
        "action": draw.one("drop", "reject", "allow-related"),
    }
    ids = {"parent": name, "subnet": name, **_VENDOR}
    row = ["Logical_Switch", name, "acls", {**entry, "tier": ACL_TIER, "external_ids": ids}]
    return _append("Subnet", name, "acls", entry, row)


def _policy_route(draw: Draw) -> Change:
    name = draw.subnet.vpc
    entry = {"priority": draw.number(29100, 32700), "match": draw.ovn_match(), "action": "drop"}
    row = ["Logical_Router", name, "policies", {**entry, "external_ids": _VENDOR}]
    return _append("Vpc", name, "policyRoutes", entry, row)


def _network_policy(draw: Draw) -> Change:
    name, namespace = f"policy{draw.number(10, 9999)}", draw.pod.namespace
    peers = draw.one({}, {"app": "web"}, {"app": "server"}, {"role": "client"})
    protocol = "TCP" if draw.protocol == "tcp" else "UDP"
    policy = NetworkPolicy(name, namespace, draw.pod.labels, "default", peers, protocol, draw.port)

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        item = lab.get("NetworkPolicy", "np1", "prod") | {"metadata": {"name": name, "namespace": namespace}}
        item["spec"]["podSelector"] = {"matchLabels": policy.pods}
        item["spec"]["ingress"][0]["from"][0]["podSelector"] = {"matchLabels": peers}
        item["spec"]["ingress"][0]["ports"] = [{"protocol": protocol, "port": policy.port}]
        kind = lab.server.catalogue.of("NetworkPolicy")
        lab.server.store.create(kind, item)
        stack.callback(lab.server.store.delete, kind, namespace, name)
        added_rows(policy_rows(policy)).apply(lab, stack)

    return Change(f"create {policy}", apply, (name,))


def _target_port(draw: Draw) -> Change:
    number = draw.number(8001, 8079)
    service = replace(draw.service, ports=(replace(draw.service.ports[0], target=number),))
    parts = _service_parts(service)
    return together(f"Service {service.name}: targetPort {number}", parts, str(number), "target.?Port|listen")


def _ready_endpoints(draw: Draw) -> Change:
    ready = tuple(draw.random.sample(draw.service.backends, draw.number(0, 1)))
    service = replace(draw.service, backends=ready)
    text = f"Service {service.name}: the ready endpoints are {ready}"
    return together(text, _service_parts(service), service.name, "no (ready )?endpoint|ready")


def _unknown_port_name(draw: Draw) -> Change:
    """Return a targetPort that no pod has. The other ports of the Service keep their endpoints."""
    service, name = draw.service, f"port{draw.number(1, 99)}"
    port = service.ports[0]
    balancer = f"Load_Balancer cluster-{port.protocol.lower()}-loadbalancer"
    parts = [
        edited(
            "Service",
            service.name,
            service.namespace,
            lambda item: item["spec"]["ports"][0].update(targetPort=name),
        )
    ]
    for address, family in zip(service.ips, ("IPv4", "IPv6"), strict=True):
        parts += [
            edited(
                "EndpointSlice",
                slice_name(service.name, family),
                service.namespace,
                lambda item: item.update(ports=item["ports"][1:]),
            ),
            northbound(f"remove {balancer} vips '\"{endpoint(address, port.port)}\"'"),
        ]
    rules = nat_command([each for each in (DNS, WEB) if each != service])
    parts += (shell(node.name, rules, nat_command()) for node in NODES)
    return together(f"Service {service.name}: targetPort {name}", parts, name)


def _service_parts(service: Service) -> list[Change]:
    """Return the changes of a Service's first port in its object, its slices, its VIPs and the nodes' rules."""
    port = service.ports[0]
    balancer = f"Load_Balancer cluster-{port.protocol.lower()}-loadbalancer"

    def edit_service(item: Object) -> None:
        item["spec"]["ports"][0]["targetPort"] = port.target

    def edit_slice(item: Object) -> None:
        item["ports"][0]["port"] = port.target
        for each in item["endpoints"]:
            is_ready = f"{service.namespace}/{each['targetRef']['name']}" in service.backends
            each["conditions"] |= {"ready": is_ready, "serving": is_ready}

    parts, commands = [edited("Service", service.name, service.namespace, edit_service)], []
    for index, family in enumerate(("IPv4", "IPv6")):
        parts.append(edited("EndpointSlice", slice_name(service.name, family), service.namespace, edit_slice))
        vip = endpoint(service.ips[index], port.port)
        backends = ",".join(endpoint(pod(key).ips[index], port.target) for key in service.backends)
        commands.append(
            f'set {balancer} \'vips:"{vip}"="{backends}"\''
            if backends
            else f"remove {balancer} vips '\"{vip}\"'"
        )
    rules = nat_command([service if each.name == service.name else each for each in (DNS, WEB)])
    return [*parts, northbound(" -- ".join(commands)), *(shell(n.name, rules, nat_command()) for n in NODES)]


def _metadata(draw: Draw) -> Change:
    kind, name, namespace = draw.one(("Pod", draw.pod.name, draw.pod.namespace), ("Node", draw.node.name, ""))
    field, team = draw.one("labels", "annotations"), f"team{draw.number(1, 99)}"
    edit = edited(
        kind, name, namespace, lambda item: item["metadata"].setdefault(field, {}).update(team=team)
    )
    return together(f"{kind} {name}: add team={team} to {field}", [edit], team)


SERVICE_PORTS = (_unknown_port_name,)
OBJECTS = (
    _subnet_acl,
    _policy_route,
    _network_policy,
    _network_policy,
    _target_port,
    _ready_endpoints,
    _metadata,
)
