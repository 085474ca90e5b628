"""Compare Services and their EndpointSlices with the virtual addresses of load balancers, in both directions."""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from msgspec.structs import asdict, replace

from ko_tui.backend.access.kinds.services import (
    BalancerRule,
    EndpointSlice,
    RouterLBRule,
    Service,
    SwitchLBRule,
    rule_of_service,
)
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import always_shares_balancers, is_modelled
from ko_tui.backend.model.row_subjects import ObjectRows, TableRow
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.difference import Difference, DifferenceType, last_change
from ko_tui.backend.network.policies.written_rows.targets import pods_with_address
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL, backends_in
from ko_tui.backend.network.services.balancers import (
    VARIABLE,
    WrittenVip,
    absent_vips,
    balanced_vpcs,
    shared_balancers,
    unmapped_backends,
    unserved_switches,
    written_vips,
)
from ko_tui.backend.network.subnets.rows.effects import restart_advice, resync_advice, row_title
from ko_tui.backend.network.subnets.rows.expected import start_reconciliation
from ko_tui.backend.network.subnets.rows.keys import NetworkRowKey, pods_in, switches_with
from ko_tui.backend.network.writers.load_balancers import BALANCER, balancer_name, protocol_of
from ko_tui.backend.network.writers.northbound_draft import has_ids
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation
from ko_tui.backend.network.writers.service_backends import listed_backends
from ko_tui.backend.network.writers.services import (
    ServiceVip,
    node_port_addresses,
    owned_addresses,
    service_vips,
)
from ko_tui.backend.network.writers.topology_rows import SWITCH
from ko_tui.ovn.addresses import canonical_text
from ko_tui.ovn.explain.wording import first_names
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import host_of, split_port, with_port
from ko_tui.texts.i18n import N_, tr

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
    impacts: ClassVar[Mapping[str, str]] = {
        "vip": N_("OVN does not balance this port."),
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
    impact = N_("Connections to this port fail.")


class UnservedSwitch(ServiceRows, frozen=True):
    impact = N_("OVN does not balance these Services for pods in the subnet.")

    @property
    def endpoints(self) -> Sequence[str]:
        return [*super().endpoints, *self.affected]

    def affects(self, path: PacketPath) -> bool:
        return path.routing is not None and path.routing.source.switch == self.row and super().affects(path)


class OldVip(Difference, frozen=True):
    key = "drift.old_vip"
    severity = Severity.INFO
    title = N_("OVN balances an address and port that no Service has")
    many = N_("OVN balances addresses and ports that no Service has")
    impact = N_("Connections to it still go to its old backends.")
    advice = N_(
        "Restart kube-ovn-controller, which removes it unless a Service of another VPC uses it "
        "({interrupts_controller}): kubectl rollout restart -n {namespace} deployment kube-ovn-controller"
    )


class TakenAddress(OldVip, frozen=True, kw_only=True):
    severity = Severity.WARNING
    title = N_("OVN balances the address of a pod")
    many = N_("OVN balances the addresses of pods")
    impact = N_("Connections to this port do not reach the pod.")

    protocol: str


def _slice_entries(item: EndpointSlice) -> Iterator[tuple[str, str]]:
    yield f"{item.namespace}/{item.labels.get(SERVICE_NAME_LABEL)}", item.key


def _service_entries(service: Service) -> Iterator[tuple[str, str]]:
    """Yield the key of a Service under each of its addresses, and under each ``ADDRESS:PORT/PROTOCOL``.

    A NodePort has no address there.
    """
    ports = service.ports
    yield from (
        (f":{port.node_port}/{port.protocol.lower()}", service.key) for port in ports if port.node_port
    )
    for address in {*owned_addresses(service), *service.load_balancer_ips}:
        yield address, service.key
        yield from (
            (f"{with_port(address, port.port)}/{port.protocol.lower()}", service.key) for port in ports
        )


_SLICES: Index[str] = Index("EndpointSlice", _slice_entries)
_SERVICES: Index[str] = Index("Service", _service_entries)


def services_absent_from(model: Model, switch: str) -> list[str]:
    """Return the keys of the Services whose own load balancer is not on a switch. Raises UnreadError."""
    return sorted(
        {key for vip in absent_vips(model, switch) for key in model.lookup(_SERVICES, host_of(vip))}
    )


@ObjectRows.check_kinds(Service)
def check_service(model: Model, _: Subject, service: Service) -> Iterator[Difference]:
    """Yield the addresses and backends of a Service that differ from its ready endpoints."""
    if not model.shared(balanced_vpcs) or service.is_terminating:
        return
    if service.name in _CENTRAL_SERVICES and not is_modelled(model.image_release):
        return
    work = start_reconciliation(model)
    slices = indexed_slices(model, service)
    differences: list[Difference] = []
    has_template = False
    for entry in service_vips(work, service, listed_backends(work, service, slices)):
        written = written_vips(model, service.ovn_annotation("vpc"), entry)
        has_template |= any(VARIABLE in item.backends for item in written)
        differences += (
            _compare_vip(model, service, entry, written) if written else _missing_vip(work, service, entry)
        )
        differences += _unmapped(model, service, entry, written, slices)
    if has_template and not differences:
        raise UnreadError(tr("The backends of template load balancers are not compared."))
    for difference in differences:
        fix = difference.fix or _rewrite_advice(model, service, slices)
        yield replace(difference, changed_at=last_change(service, *slices), fix=fix)


def _rewrite_advice(model: Model, service: Service, slices: Sequence[KubeObject]) -> str:
    # The controller ignores an update of an empty slice. Since 1.17 it also ignores one of annotations alone.
    if not any(backends_in(slices)) or (model.image_release or (1, 17)) >= (1, 17):
        return restart_advice(model)
    return resync_advice("endpointslices", service.namespace, "-l", f"{SERVICE_NAME_LABEL}={service.name}")


def indexed_slices(model: Model, service: Service) -> list[KubeObject]:
    """Return the EndpointSlices of a Service."""
    return [
        item.raw for key in model.lookup(_SLICES, service.key) if (item := model.object(EndpointSlice, key))
    ]


def _missing_vip(work: Reconciliation, service: Service, entry: ServiceVip) -> Iterator[Difference]:
    """Yield an address that is in no load balancer, unless its Vpc reports that the load balancer is missing."""
    model = work.model
    vpc = service.ovn_annotation("vpc") or model.flags.cluster_router
    if not entry.targets or vpc not in model.shared(balanced_vpcs):
        return
    name = balancer_name(work, vpc, entry.protocol, affinity=service.has_session_affinity)
    seen = tr("{vip} is not in any load balancer", vip=_title(entry.vip, entry.protocol))
    if model.uuid_of(BALANCER, name):
        yield _difference(service, entry, name, "vip", "missing", seen)
    elif not always_shares_balancers(model.image_release):
        yield replace(_difference(service, entry, "", "vip", "missing", seen), fix=restart_advice(model))


def _compare_vip(
    model: Model, service: Service, entry: ServiceVip, written: Sequence[WrittenVip]
) -> Iterator[Difference]:
    """Compare the affinity, backends and switches of one address and port."""
    for name, _, has_affinity, backends in written:
        if has_affinity != service.has_session_affinity and entry.targets:
            seen = tr("{vip} is in load balancer {name}", vip=_title(entry.vip, entry.protocol), name=name)
            yield _difference(service, entry, name, "affinity", "different", seen)
        if VARIABLE not in backends:
            yield from _compare_backends(service, entry, name, set(filter(None, backends.split(","))))
    internal = (*service.cluster_ips, canonical_text(service.ovn_annotation("switch_lb_vip")))
    if not entry.targets or host_of(entry.vip) not in internal:  # an external address may be only on a router
        return
    for switch in _switches_without(model, service, written):
        name = written[0].name or written[0].uuid
        seen = tr("{row} lacks load balancer {name}", row=row_title(NetworkRowKey(SWITCH, switch)), name=name)
        difference = _difference(service, entry, switch, "switch", "missing", seen)
        vip = _title(entry.vip, entry.protocol)
        yield replace(
            difference,
            table=SWITCH,
            column="load_balancer",
            expected=vip,
            affected=model.shared(pods_in, SWITCH, switch),
            fix=restart_advice(model),
        )


def _switches_without(model: Model, service: Service, written: Sequence[WrittenVip]) -> list[str]:
    """Return the switches that lack a Service's own load balancer. That of a SwitchLBRule serves only its subnet."""
    switches = unserved_switches(model, service.ovn_annotation("vpc"), written)
    if not service.ovn_annotation("switch_lb_vip"):
        return switches
    if own := service.ovn_annotation("logical_switch"):
        return [switch for switch in switches if switch == own]
    return [] if any(switches_with(model, item.uuid) for item in written) else switches


def _unmapped(
    model: Model,
    service: Service,
    entry: ServiceVip,
    written: Sequence[WrittenVip],
    slices: Sequence[KubeObject],
) -> Iterator[Difference]:
    """Yield the pods behind a health check that lack their entry in ``ip_port_mappings``. ovn-northd omits them."""
    if not service.rule_vips or not is_modelled(model.image_release):
        return
    pods = {backend.address for backend in backends_in(slices) if backend.pod and not backend.is_terminating}
    for item in written:
        unmapped = unmapped_backends(model, entry.vip, item)
        if missing := [target for target in unmapped if target in entry.targets and host_of(target) in pods]:
            vip = _title(entry.vip, entry.protocol)
            seen = tr("{vip} has no ip_port_mappings for {backends}", vip=vip, backends=first_names(missing))
            if ports := [f"{host_of(target)}={unmapped[target]}" for target in missing if unmapped[target]]:
                seen = tr(
                    "ip_port_mappings of {vip} names ports that do not exist: {ports}",
                    vip=vip,
                    ports=first_names(ports),
                )
            difference = _difference(service, entry, item.name, "some", "missing", seen)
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
        seen = tr("{vip} still has {backends}", vip=vip, backends=first_names(stale))
        yield replace(_difference(service, entry, balancer, case, "stale", seen), actual=",".join(stale))
    if missing := sorted(set(entry.targets) - actual):
        seen = tr("{vip} lacks {backends}", vip=vip, backends=first_names(missing))
        yield replace(
            _difference(service, entry, balancer, case, "missing", seen), expected=",".join(missing)
        )


def _title(vip: str, protocol: str) -> str:
    return f"{vip}/{protocol.upper()}"


def _owner(service: Service) -> ObjectRef:
    rule = rule_of_service(service.name) if service.rule_vips else None
    return rule or ObjectRows.of(service).owner


def _difference(
    service: Service, entry: ServiceVip, balancer: str, case: str, how: DifferenceType, seen: str
) -> Difference:
    problem = {"none": NoBackendWritten, "switch": UnservedSwitch}.get(case, ServiceRows)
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


def _is_for_services(model: Model, row: Row) -> bool:
    """Return whether the controller writes Services into a load balancer. Those of NAT rules are on no switch."""
    if row["name"] in model.shared(shared_balancers):
        return True
    if always_shares_balancers(model.image_release) or not model.shared(balanced_vpcs):
        return False
    return has_ids(row, VENDOR_IDS) and bool(switches_with(model, row["_uuid"]))


def _service_in(model: Model, balancer: Row, address: str) -> Service | None:
    """Return a Service with an address. A custom VPC can reuse an address, so only its own Services count there."""
    name = balancer["name"]
    for key in sorted(model.lookup(_SERVICES, address)):
        service = model.object(Service, key)
        if service and (
            not name.startswith("vpc-") or name.startswith(f"vpc-{service.ovn_annotation('vpc')}")
        ):
            return service
    return None


def _is_service_port(model: Model, balancer: Row, vip: str) -> bool:
    """Return whether ``ADDRESS:PORT`` is a port or a NodePort of a Service."""
    address, port = split_port(vip)
    protocol = protocol_of(balancer)
    if _service_in(model, balancer, f"{vip}/{protocol}"):
        return True
    return bool(model.lookup(_SERVICES, f":{port}/{protocol}")) and address in model.shared(
        node_port_addresses
    )


@TableRow.check_table(BALANCER, "name", "vips", "protocol", "external_ids", owners=(Service.kind,))
def check_balancer(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield the addresses in a load balancer for Services that are no port of a Service."""
    if not _is_for_services(model, row):
        return
    for vip in row["vips"]:
        if VARIABLE not in vip and not _is_service_port(model, row, vip):
            item = _service_in(model, row, host_of(vip))
            title = _title(vip, protocol_of(row))
            old = OldVip(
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
            pods = [pod.key for pod in pods_with_address(model, host_of(vip)) if pod.is_running]
            yield (
                TakenAddress(**asdict(replace(old, affected=pods)), protocol=protocol_of(row))
                if pods
                else old
            )


@ObjectRows.check_kinds(SwitchLBRule, RouterLBRule)
def check_balancer_rule(model: Model, _: Subject, rule: BalancerRule) -> Iterator[Difference]:
    """Yield a rule whose Service is gone. The controller writes the rule's address for that Service."""
    key = rule.status.service
    if (
        key
        and not rule.metadata.deletion_timestamp
        and model.shared(balanced_vpcs)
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
