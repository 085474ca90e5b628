"""Compare Services and their EndpointSlices with the virtual addresses of load balancers, in both directions."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.services import EndpointSlice, Service, SwitchLBRule
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import is_recorded
from ko_tui.backend.model.row_subjects import ObjectRows, TableRow
from ko_tui.backend.model.state.services import host_of
from ko_tui.backend.network.difference import Difference, DifferenceType, last_change
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL, backends_in
from ko_tui.backend.network.subnets.rows.effects import restart_advice, resync_advice
from ko_tui.backend.network.subnets.rows.expected import Expectation, is_managed_vpc
from ko_tui.backend.network.writers.load_balancers import BALANCER, PROTOCOLS, balancer_name
from ko_tui.backend.network.writers.service_backends import listed_backends
from ko_tui.backend.network.writers.services import ServiceVip, owned_addresses, service_vips
from ko_tui.i18n import N_, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import split_port, with_port

_RULE_PREFIX = "slr-"  # of the Service that the controller makes of a SwitchLBRule
_CENTRAL_SERVICES = (
    "ovn-nb",
    "ovn-sb",
    "ovn-northd",
)  # their clients use the host network, and so bypass OVN


class ServiceRows(Difference, frozen=True, kw_only=True):
    key = "drift.service"
    title = N_("OVN is out of sync with {kind} {name}")
    many = N_("OVN is out of sync with {count} Services")
    advice = "{fix}"
    effects: ClassVar[Mapping[str, str]] = {
        "vip": N_("OVN does not balance this port. Connections to it fail unless kube-proxy takes over."),
        "old": N_("Connections that are sent to an old endpoint fail, or reach the wrong pod."),
        "some": N_("These endpoints get no connections from pods."),
        "affinity": N_("Connections do not follow the Service's sessionAffinity."),
    }

    service: str
    vip: str = ""
    protocol: str = ""
    port: int = 0

    @property
    def endpoints(self) -> Sequence[str]:
        return [f"svc/{self.service}"]

    def affects(self, path: PacketPath) -> bool:
        packet = path.routing.packet if path.routing else None
        return packet is not None and (self.protocol, self.port) == (packet.protocol, packet.dst_port)


class NoBackendWritten(ServiceRows, frozen=True):
    severity = Severity.CRITICAL
    title = N_("OVN has none of the endpoints of {kind} {name}")
    effect = N_("Connections to this port fail.")


class OldVip(Difference, frozen=True):
    key = "drift.old_vip"
    severity = Severity.INFO
    title = N_("OVN balances an address and port that no Service has")
    many = N_("OVN balances addresses and ports that no Service has")
    effect = N_("Connections to it still go to its old backends.")
    advice = N_(
        "Restart kube-ovn-controller, which removes it: kubectl rollout restart -n {namespace} deployment "
        "kube-ovn-controller"
    )


class _BalancerUse(NamedTuple):
    """What a load balancer of a VPC is for."""

    vpc: str
    protocol: str
    affinity: bool


def _slice_entries(item: EndpointSlice) -> Iterator[tuple[str, str]]:
    yield f"{item.namespace}/{item.labels.get(SERVICE_NAME_LABEL)}", item.key


def _vip_entries(row: Row) -> Iterator[tuple[str, tuple[str, str]]]:
    return ((vip, (row["name"], backends)) for vip, backends in row["vips"].items())


def _service_entries(service: Service) -> Iterator[tuple[str, str]]:
    """Yield the key of a Service under each of its addresses, and under each ``ADDRESS:PORT/PROTOCOL``."""
    ports = service.ports
    for address in {*owned_addresses(service), *service.load_balancer_ips}:
        yield address, service.key
        yield from (
            (f"{with_port(address, port.port)}/{port.protocol.lower()}", service.key) for port in ports
        )


_SLICES: Index[str] = Index("EndpointSlice", _slice_entries)
_VIPS: Index[tuple[str, str]] = Index(BALANCER, _vip_entries, ("name", "vips"))
_SERVICES: Index[str] = Index("Service", _service_entries)


def _vpc_balancers(model: Model) -> Mapping[str, _BalancerUse]:
    """Return the load balancers of all Vpcs that exist in OVN, by name; none with ``--enable-lb=false``."""
    work = Expectation(model, Vpc(KubeObject()))
    vpcs = [
        vpc.name for vpc in model.objects(Vpc) if work.flags.enable_lb and is_managed_vpc(model, vpc.name)
    ]
    uses = (
        _BalancerUse(vpc, protocol, affinity)
        for vpc in vpcs
        for protocol in PROTOCOLS
        for affinity in (False, True)
    )
    by_name = {balancer_name(work, use.vpc, use.protocol, affinity=use.affinity): use for use in uses}
    return {name: use for name, use in by_name.items() if model.uuid_of(BALANCER, name)}


def _balancer_names(model: Model) -> Mapping[_BalancerUse, str]:
    return {use: name for name, use in model.shared(_vpc_balancers).items()}


@ObjectRows.check_kinds(Service)
def check_service(model: Model, _: Subject, service: Service) -> Iterator[Difference]:
    """Yield the addresses and backends of a Service that differ from its ready endpoints."""
    if not model.shared(_vpc_balancers) or service.is_terminating:
        return
    if service.name in _CENTRAL_SERVICES and not is_recorded(model.image_release):
        return
    work = Expectation(model, service)
    slices = _slices_of(model, service)
    for entry in service_vips(work, service, listed_backends(work, service, slices)):
        for difference in (*_compare_vip(model, service, entry), *_unmapped(model, service, entry, slices)):
            advice = resync_advice(
                "endpointslices", service.namespace, "-l", f"{SERVICE_NAME_LABEL}={service.name}"
            )
            # The controller ignores an update of a slice without endpoints.
            fix = advice if any(backends_in(slices)) else restart_advice(model)
            yield replace(difference, changed_at=last_change(service, *slices), fix=fix)


def _slices_of(model: Model, service: Service) -> list[KubeObject]:
    return [
        item.raw for key in model.lookup(_SLICES, service.key) if (item := model.object(EndpointSlice, key))
    ]


def _compare_vip(model: Model, service: Service, entry: ServiceVip) -> Iterator[Difference]:
    """Compare one address and port. Until the controller has recorded the Service's Vpc, that of any will do."""
    uses = model.shared(_vpc_balancers)
    vpc = service.ovn_annotation("vpc")
    present = [
        (name, backends)
        for name, backends in model.lookup(_VIPS, entry.vip)
        if name in uses and uses[name].protocol == entry.protocol and vpc in ("", uses[name].vpc)
    ]
    use = _BalancerUse(vpc or model.flags.cluster_router, entry.protocol, service.has_session_affinity)
    if entry.targets and not present and (name := model.shared(_balancer_names).get(use)):
        seen = tr("{vip} is not in any load balancer", vip=_title(entry.vip, entry.protocol))
        yield _difference(service, entry, name, "vip", "missing", seen)
    for name, backends in present:
        if uses[name].affinity != use.affinity and entry.targets:
            seen = tr("{vip} is in load balancer {name}", vip=_title(entry.vip, entry.protocol), name=name)
            yield _difference(service, entry, name, "affinity", "different", seen)
        yield from _compare_backends(service, entry, name, set(filter(None, backends.split(","))))


def _unmapped(
    model: Model, service: Service, entry: ServiceVip, slices: Sequence[KubeObject]
) -> Iterator[Difference]:
    """Yield the pods behind a health check that lack their entry in ``ip_port_mappings``. ovn-northd omits them."""
    if not service.ovn_annotation("switch_lb_vip") or not is_recorded(model.image_release):
        return
    pods = {backend.address for backend in backends_in(slices) if backend.pod and not backend.is_terminating}
    for name, targets in model.lookup(_VIPS, entry.vip):
        row = model.named(BALANCER, name, ("health_check", "ip_port_mappings")) or {}
        checks = (model.row("Load_Balancer_Health_Check", uuid) for uuid in row.get("health_check", ()))
        if not any(check and check["vip"] == entry.vip for check in checks):
            continue
        unmapped = pods - {address.strip("[]") for address in row["ip_port_mappings"]}
        written = set(targets.split(",")).intersection(entry.targets)
        if missing := sorted(target for target in written if host_of(target) in unmapped):
            vip = _title(entry.vip, entry.protocol)
            seen = tr("{vip} has no ip_port_mappings for {backends}", vip=vip, backends=_first(missing))
            difference = _difference(service, entry, name, "some", "missing", seen)
            yield replace(difference, column="ip_port_mappings", expected=",".join(missing))


def _compare_backends(
    service: Service, entry: ServiceVip, balancer: str, actual: set[str]
) -> Iterator[Difference]:
    vip = _title(entry.vip, entry.protocol)
    stale = sorted(actual.difference(entry.targets))
    case = "old" if stale else "some"
    if entry.targets and actual.isdisjoint(entry.targets):
        case = "none"
    if stale:
        seen = tr("{vip} still has {backends}", vip=vip, backends=_first(stale))
        yield replace(_difference(service, entry, balancer, case, "stale", seen), actual=",".join(stale))
    if missing := sorted(set(entry.targets) - actual):
        seen = tr("{vip} lacks {backends}", vip=vip, backends=_first(missing))
        yield replace(
            _difference(service, entry, balancer, case, "missing", seen), expected=",".join(missing)
        )


def _first(backends: Sequence[str]) -> str:
    return ", ".join(backends[:3]) + (", …" if len(backends) > 3 else "")


def _title(vip: str, protocol: str) -> str:
    return f"{vip}/{protocol.upper()}"


def _owner(service: Service) -> ObjectRef:
    if service.ovn_annotation("switch_lb_vip") and service.name.startswith(_RULE_PREFIX):
        return ObjectRef("SwitchLBRule", service.name.removeprefix(_RULE_PREFIX))
    return ObjectRows.of(service).owner


def _difference(
    service: Service, entry: ServiceVip, balancer: str, case: str, how: DifferenceType, seen: str
) -> Difference:
    problem = NoBackendWritten if case == "none" else ServiceRows
    return problem(
        subject=ObjectRows.of(service),
        case=case,
        type=how,
        belongs_to=_owner(service),
        table=BALANCER,
        row=balancer,
        column=f"vips:{entry.vip}",
        seen=seen,
        service=service.key,
        vip=entry.vip,
        protocol=entry.protocol,
        port=int(split_port(entry.vip)[1]),
    )


@TableRow.check_table(BALANCER, "name", "vips")
def check_balancer(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield the addresses in a load balancer of a Vpc that are no port of a Service."""
    use = model.shared(_vpc_balancers).get(row["name"])
    if use is None:
        return
    for vip in row["vips"]:
        if not model.lookup(_SERVICES, f"{vip}/{use.protocol}"):
            keys = sorted(model.lookup(_SERVICES, host_of(vip)))
            item = model.object(Service, keys[0]) if keys else None
            title = _title(vip, use.protocol)
            yield OldVip(
                subject=subject,
                type="stale" if item else "unowned",
                belongs_to=_owner(item) if item else ObjectRef(BALANCER, row["name"], row["_uuid"]),
                table=BALANCER,
                row=row["name"],
                uuid=row["_uuid"],
                column=f"vips:{vip}",
                actual=row["vips"][vip],
                seen=tr("{vip} is in load balancer {name}", vip=title, name=row["name"]),
                changed_at=last_change(item),
            )


@ObjectRows.check_kinds(SwitchLBRule)
def check_switch_lb_rule(model: Model, _: Subject, rule: SwitchLBRule) -> Iterator[Difference]:
    """Yield a rule whose Service is gone. The controller writes the rule's address for that Service."""
    key = rule.status.service
    if (
        key
        and not rule.metadata.deletion_timestamp
        and model.shared(_vpc_balancers)
        and not model.object(Service, key)
    ):
        yield ServiceRows(
            subject=ObjectRows.of(rule),
            case="vip",
            type="missing",
            table=BALANCER,
            seen=tr("{kind} {name} does not exist", kind="Service", name=key),
            service=key,
            fix=restart_advice(model),
            changed_at=last_change(rule),
        )
