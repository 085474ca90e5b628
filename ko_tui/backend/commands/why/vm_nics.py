"""List what each NIC of a guest is offered."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, NODE_DNS
from ko_tui.backend.commands.why.vm_notes import guest_notes
from ko_tui.backend.model.fault import Fault, Note, Passed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of, noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import Outcome, WithOutcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.vms.guest import Guest, GuestNic, read_guest, reported_addresses
from ko_tui.backend.model.vms.launcher_offers import attachment_key, cni_config
from ko_tui.backend.model.vms.settings import Origin, Settings
from ko_tui.backend.network.ports.guest import NicCheck, link_mtu
from ko_tui.backend.network.ports.guest_problems import ALL_DHCP_SERVERS, ExtraAddress, NoIpv6Address
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.endpoint_rules import NoDhcpReply
from ko_tui.backend.paths.faults import TextOnly, flow_reason
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, join, tr

_RESOLVERS = {CLUSTER_DNS: N_("of the cluster"), NODE_DNS: N_("of the node")}
_DHCP_PORTS = {4: 67, 6: 547}


class GuestNicFound(Passed, frozen=True):
    key = "vm.nic"
    not_in_facts = ("details",)
    interface: str
    binding: str
    subnet: str
    details: tuple[str, ...]

    @property
    def title(self) -> str:
        return tr("Guest NIC {name}", name=self.interface)

    @property
    def evidence(self) -> str:
        return join(", ", filter(None, (self.fill(N_("{binding} binding, subnet {subnet}")), *self.details)))


class OtherNetwork(Fault, frozen=True):
    key = "vm.other_network"
    title = N_("NIC {interface} was not checked: it has no port in OVN")
    evidence = "{network}"
    interface: str
    network: str
    vm: str
    severity: Severity


class GuestSettings(WithOutcome, frozen=True):
    """What a NIC gets in one IP family."""

    key = "vm.settings"
    nic: GuestNic
    settings: Settings

    @property
    def title(self) -> str:
        return f"{self.nic.name} IPv{self.settings.family}"

    @property
    def outcome(self) -> Outcome:
        return Outcome.ALLOWED if self.settings.is_read and self.settings.addresses else Outcome.NOT_CHECKED

    @property
    def severity(self) -> Severity:
        return Severity.OK if self.outcome is Outcome.ALLOWED else Severity.SKIPPED

    @property
    def evidence(self) -> str:
        settings = self.settings
        origin = tr(settings.origin.value)
        if settings.origin is Origin.NONE:
            return tr("no offer; the guest may have static settings")
        if settings.is_read:
            return tr("from {origin}: {values}", origin=origin, values=join(", ", _values(settings)))
        reported = settings.addresses or reported_addresses([self.nic.status], settings.family)
        return join(", ", (tr("set by {origin}", origin=origin), *reported))

    def facts(self) -> dict[str, object]:
        settings = self.settings
        return {
            "interface": self.nic.name,
            "family": settings.family,
            "origin": settings.origin.name.lower(),
            "addresses": list(settings.addresses),
            "router": settings.router,
            "dns": list(settings.dns),
            "mtu": settings.mtu,
            "outcome": self.outcome,
        }


class DhcpFails(TextOnly, frozen=True):
    key = "vm.no_reply"
    title = N_("OVN does not respond to the DHCP requests of NIC {interface} of VM {vm}")
    advice = N_("Trace one: ko-tui trace {source} {address} udp {port}")
    interface: str
    vm: str
    source: str
    address: str
    port: str
    severity: Severity
    evidence: str


class Ipv4Only(Note, frozen=True):
    """A dual-stack NIC is offered only IPv4. Its finding has the texts of that ``problem``."""

    key = "vm.ipv4_only"
    problem: NoIpv6Address
    title: str

    def facts(self) -> dict[str, object]:
        return self.problem.facts()  # type: ignore[for-output]


def guest_findings(model: Model, port: Endpoint) -> list[Finding]:
    findings: list[Finding] = []
    with noting_unread(findings, "VirtualMachine"):
        guest = read_guest(model, port)
        if guest is None:
            return []
        for nic in guest.nics:
            findings += _nic_findings(model, guest, nic)
        findings += map(Finding.of, guest_notes(model, guest))
    return findings


def _nic_findings(model: Model, guest: Guest, nic: GuestNic) -> Iterator[Finding]:
    port = nic.port
    if port is None:
        if not cni_config(model, guest.pod, nic.network):
            network = attachment_key(guest.pod, nic.network) or "pod"
            severity = Severity.INFO if guest.primary else Severity.UNKNOWN
            yield Finding.of(OtherNetwork(nic.name, network, guest.vm.key, severity))
        return
    if not nic.offers:
        return
    options = nic.interface.dhcp_options
    details = nic.mac, f"dhcpOptions {' '.join(options)}" if options else ""
    yield Finding.of(GuestNicFound(nic.name, nic.interface.binding_name or "?", port.switch, details))
    for settings in nic.settings:
        lacks_mtu = settings.origin in (Origin.KUBEVIRT, Origin.PASST) and not settings.mtu
        shown = replace(settings, mtu=link_mtu(model, guest, port)) if lacks_mtu else settings
        yield Finding.of(GuestSettings(nic, shown))
    if not nic.is_down:
        yield from _dhcp_trace(model, guest, nic, port)
        yield from _further_addresses(model, NicCheck(model, Nic.of(port), guest, nic), nic.settings)


def _values(settings: Settings) -> Iterator[str]:
    yield " ".join(settings.addresses) or tr("no address")
    yield (
        tr("default route via {router}", router=settings.router)
        if settings.router
        else tr("no default route")
    )
    if settings.routes:
        yield tr("routes to {networks}", networks=" ".join(settings.routes))
    servers = [tr(_RESOLVERS[server]) if server in _RESOLVERS else server for server in settings.dns]
    yield tr("DNS {servers}", servers=join(" ", servers)) if servers else tr("no DNS server")
    yield f"MTU {settings.mtu}" if settings.mtu else tr("MTU of the pod's interface")


def _dhcp_trace(model: Model, guest: Guest, nic: GuestNic, port: Endpoint) -> Iterator[Finding]:
    """Yield the result of a trace of a DHCP request, if OVN should respond to it but does not."""
    settings = nic.settings[0]
    family = settings.family
    if settings.origin is Origin.OVN:
        source = f"{port.pod_key}@{port.provider}"
        request = TraceRequest(
            source, ALL_DHCP_SERVERS[family], Protocol.UDP, _DHCP_PORTS[family], engine="local"
        )
        diagnosis = trace_request(model.cluster, request).diagnosis
        if flow_reason(diagnosis.reason) is Reason.ACL or isinstance(diagnosis.reason.fault, NoDhcpReply):
            severity = Severity.WARNING if diagnosis.verdict in STOPPING else Severity.UNKNOWN
            sent = source, request.destination, str(request.dst_port)
            yield Finding.of(DhcpFails(nic.name, guest.vm.key, *sent, severity, diagnosis.headline))


def _further_addresses(model: Model, check: NicCheck, offers: Sequence[Settings]) -> Iterator[Finding]:
    """Yield the notes that a NIC has an extra IPv4 address, or is dual-stack but is not offered IPv6."""
    first, *others = offers
    if (extra := check.extra_address()) and not any(
        isinstance(each, ExtraAddress) for each in check.ip(first)
    ):
        yield replace(finding_of(extra, model.namespace), severity=Severity.INFO)
    for problem in (problem for settings in others for problem in check.ip(settings)):
        if isinstance(problem, NoIpv6Address):
            finding = finding_of(problem, model.namespace)
            yield replace(finding, fault=Ipv4Only(problem, finding.title), severity=Severity.INFO)
