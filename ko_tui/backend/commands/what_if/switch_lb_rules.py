"""Write a SwitchLBRule through the headless Service that the controller makes of it.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/switch_lb_rule.go.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.services import Service, SwitchLBRule
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects
from ko_tui.backend.access.source import SERVICES, NotFoundError
from ko_tui.backend.commands.what_if.service_defaults import default_port
from ko_tui.backend.network.writers.load_balancers import BALANCER, remove_health_check, vpc_balancers
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling
from ko_tui.backend.network.writers.service_backends import service_backends, static_backend
from ko_tui.backend.network.writers.services import (
    has_load_balancers,
    is_moved_rule,
    remove_service,
    update_service,
)
from ko_tui.backend.network.writers.topology_rows import family_of
from ko_tui.ovn.packet import with_port

_COPIED_ANNOTATIONS = tuple(
    f"ovn.kubernetes.io/{name}" for name in ("logical_router", "logical_switch", "service_health_check")
)


def put_switch_lb_rule(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Write the address, backends and health checks of a rule. Raises UnsupportedChangeError."""
    rule = SwitchLBRule(manifest.as_object())
    if "," in rule.spec.vip:
        raise cannot_apply(f"{manifest.title}: spec.vip")
    with reconciling(cluster, manifest, transaction) as work:
        if not has_load_balancers(work):
            return
        old = _existing_service(cluster, SwitchLBRule(manifest.old))
        if is_moved_rule(manifest):
            _remove_rule(work, old)
            old = Service(KubeObject())
        service = _service_of(rule, old)
        if addresses := rule.spec.endpoints:
            ports = {port.name: int(port.target_port) for port in service.ports}
            pods = work.pods(service.namespace)
            backends = [static_backend(address, ports, pods) for address in addresses]
        else:
            backends = service_backends(work, service)
        update_service(work, old, service, backends)


def delete_switch_lb_rule(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Remove the address and health checks of a rule."""
    with reconciling(cluster, manifest, transaction) as work:
        if has_load_balancers(work):
            _remove_rule(work, _existing_service(cluster, SwitchLBRule(manifest.old)))


def rule_services(objects: ChangedObjects) -> ChangedObjects:
    """Return the Services of the rules among changed objects. Connections to a rule are listed under its Service."""
    rules = [
        SwitchLBRule(item)
        for (resource, _), item in objects.items()
        if resource == SwitchLBRule.resource and item
    ]
    services = [_service_of(rule, Service(KubeObject())).raw for rule in rules]
    return {(SERVICES, service.key): service for service in services}


def _remove_rule(work: Reconciliation, service: Service) -> None:
    """Remove the health checks and the address. Before 1.16 the address goes first, so its backends' ports stay."""
    if work.release < (1, 16):
        remove_service(work, service)
    vpc = service.ovn_annotation("vpc")
    is_scoped = vpc and work.release >= (1, 15)  # older releases also remove the checks of other VPCs
    balancers = vpc_balancers(work, vpc) if is_scoped else work.draft.find(BALANCER)
    for balancer in balancers:
        for port in service.ports:
            remove_health_check(work, balancer, with_port(service.ovn_annotation("switch_lb_vip"), port.port))
    remove_service(work, service)


def _existing_service(cluster: Cluster, rule: SwitchLBRule) -> Service:
    if namespace := rule.spec.namespace:
        with suppress(NotFoundError):
            return Service(cluster.source.get(SERVICES, namespace, f"slr-{rule.name}"))
    return Service(KubeObject())


def _service_of(rule: SwitchLBRule, old: Service) -> Service:
    vip = rule.spec.vip
    annotations = {key: value for key, value in rule.annotations.items() if key in _COPIED_ANNOTATIONS}
    annotations = {**old.annotations, **annotations, "ovn.kubernetes.io/switch_lb_vip": vip}
    spec = {
        "clusterIP": "None",
        "ipFamilies": [family_of(vip)],
        "ports": [default_port(port) for port in rule.spec.ports],
        "selector": {} if rule.spec.endpoints else selector_labels(rule.spec.selector),
        "sessionAffinity": rule.spec.session_affinity,
    }
    metadata = Metadata(f"slr-{rule.name}", rule.spec.namespace, annotations=annotations)
    return Service(KubeObject(metadata, spec=spec))


def selector_labels(selector: Sequence[str]) -> dict[str, str]:
    """Return the labels in a ``spec.selector`` of the form ``["app: web"]``. Other entries are ignored."""
    pairs = (entry.split(":") for entry in selector)
    return {pair[0].strip(): pair[1].strip() for pair in pairs if len(pair) == 2}
