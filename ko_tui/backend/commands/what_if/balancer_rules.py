"""Write a SwitchLBRule or RouterLBRule through the headless Service that the controller makes of it.

Source: Kube-OVN 1.14 to 1.17, pkg/controller/switch_lb_rule.go and router_lb_rule.go.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import product

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.registry import kinds_of
from ko_tui.backend.access.kinds.services import BalancerRule, RouterLBRule, Service, SwitchLBRule
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects
from ko_tui.backend.access.source import SERVICES, NotFoundError
from ko_tui.backend.commands.what_if.service_defaults import default_port
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.writers.load_balancers import BALANCER, remove_health_check, vpc_balancers
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling
from ko_tui.backend.network.writers.router_rules import put_router_balancers, why_rejected
from ko_tui.backend.network.writers.service_backends import service_backends, static_backend
from ko_tui.backend.network.writers.services import (
    has_load_balancers,
    is_moved_rule,
    remove_service,
    update_service,
)
from ko_tui.backend.network.writers.topology_rows import family_of
from ko_tui.ovn.packet import with_port

_COPIED_ANNOTATIONS = ("logical_router", "logical_switch", "service_health_check")
_RULE_KINDS = kinds_of(BalancerRule)
_FindEip = Callable[[str], OvnEip | None]


def put_balancer_rule(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the address, backends and health checks of a rule. Raises UnsupportedChangeError."""
    rule = _RULE_KINDS[manifest.kind](manifest.as_object())
    if isinstance(rule, SwitchLBRule) and "," in rule.spec.vip:
        raise cannot_apply(f"{manifest.title}: spec.vip")
    with reconciling(cluster, manifest, transaction) as work:
        if not has_load_balancers(work):
            return
        old = _existing_service(cluster, _RULE_KINDS[manifest.kind](manifest.old))
        if is_moved_rule(manifest):
            _remove_rule(work, old)
            old = Service(KubeObject())
        if isinstance(rule, RouterLBRule):
            _attach_to_router(work, rule)
        service = _service_of(rule, old, partial(work.object, OvnEip))
        if len(service.rule_vips) != 1:
            raise cannot_apply(f"{manifest.title}: spec.ovnEip")
        if addresses := rule.spec.endpoints:
            ports = {port.name: int(port.target_port) for port in service.ports}
            pods = work.pods(service.namespace)
            backends = [static_backend(address, ports, pods) for address in addresses]
        else:
            backends = service_backends(work, service)
        update_service(work, old, service, backends)


def _attach_to_router(work: Reconciliation, rule: RouterLBRule) -> None:
    """Put the load balancers of a rule's Vpc on its router. Raises InvalidFieldError if the rule is rejected."""
    eip = work.object(OvnEip, rule.spec.ovn_eip)
    port = eip and work.draft.named("Logical_Router_Port", f"{rule.vpc}-{eip.subnet}")
    if reason := why_rejected(Model(work.cluster), rule, has_router_port=bool(port)):
        raise InvalidFieldError(reason)
    put_router_balancers(work, rule.vpc, [rule])


def delete_balancer_rule(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Remove the address and health checks of a rule."""
    with reconciling(cluster, manifest, transaction) as work:
        if has_load_balancers(work):
            _remove_rule(work, _existing_service(cluster, _RULE_KINDS[manifest.kind](manifest.old)))


def rule_services(cluster: Cluster, objects: ChangedObjects) -> ChangedObjects:
    """Return the Services of the rules among changed objects. Connections to a rule are listed under its Service."""
    kinds = {kind.resource: kind for kind in _RULE_KINDS.values()}
    rules = [kinds[resource](item) for (resource, _), item in objects.items() if resource in kinds and item]

    def find_eip(name: str) -> OvnEip | None:
        changed = objects.get((OvnEip.resource, name))
        return OvnEip(changed) if changed else Model(cluster).object(OvnEip, name)

    services = [_service_of(rule, Service(KubeObject()), find_eip).raw for rule in rules]
    return {(SERVICES, service.key): service for service in services}


def _remove_rule(work: Reconciliation, service: Service) -> None:
    """Remove the health checks and the address. Before 1.16 the address goes first, so its backends' ports stay."""
    if work.release < (1, 16):
        remove_service(work, service)
    vpc = service.ovn_annotation("vpc")
    is_scoped = vpc and work.release >= (1, 15)  # older releases also remove the checks of other VPCs
    balancers = vpc_balancers(work, vpc) if is_scoped else work.draft.find(BALANCER)
    for balancer, vip, port in product(balancers, service.rule_vips, service.ports):
        remove_health_check(work, balancer, with_port(vip, port.port))
    remove_service(work, service)
    if work.manifest.kind == RouterLBRule.kind:
        others = [rule for rule in work.objects(RouterLBRule) if rule.name != work.manifest.name]
        put_router_balancers(work, vpc, others)


def _existing_service(cluster: Cluster, rule: BalancerRule) -> Service:
    if rule.name:
        with suppress(NotFoundError):
            return Service(
                cluster.source.get(
                    SERVICES, rule.spec.namespace or "default", rule.service_prefix + rule.name
                )
            )
    return Service(KubeObject())


def _annotations(rule: BalancerRule, find_eip: _FindEip) -> dict[str, str]:
    """Return the annotations of a rule's Service, without their prefix. Some may be empty."""
    values = {name: rule.ovn_annotation(name) for name in _COPIED_ANNOTATIONS}
    if isinstance(rule, SwitchLBRule):
        values["switch_lb_vip"] = rule.spec.vip
    if isinstance(rule, RouterLBRule) and (eip := find_eip(rule.spec.ovn_eip)):
        values |= {"router_lb_vip": ",".join(eip.addresses), "logical_router": rule.vpc, "logical_switch": ""}
    return values


def _service_of(rule: BalancerRule, old: Service, find_eip: _FindEip) -> Service:
    own = {
        f"ovn.kubernetes.io/{name}": value for name, value in _annotations(rule, find_eip).items() if value
    }
    metadata = Metadata(
        rule.service_prefix + rule.name, rule.spec.namespace or "default", annotations=old.annotations | own
    )
    spec = {
        "clusterIP": "None",
        "ipFamilies": [family_of(vip) for vip in Service(KubeObject(metadata)).rule_vips],
        "ports": [default_port(port) for port in rule.spec.ports],
        "selector": {} if rule.spec.endpoints else selector_labels(rule.spec.selector),
        "sessionAffinity": rule.spec.session_affinity,
    }
    return Service(KubeObject(metadata, spec=spec))


def selector_labels(selector: Sequence[str]) -> dict[str, str]:
    """Return the labels in a ``spec.selector`` of the form ``["app: web"]``. Other entries are ignored."""
    pairs = (entry.split(":") for entry in selector)
    return {pair[0].strip(): pair[1].strip() for pair in pairs if len(pair) == 2}
