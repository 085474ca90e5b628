"""The part of ``why`` that is about the guest of a VM, and the answer for a VM without a pod."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, NODE_DNS, Pod
from ko_tui.backend.access.kinds.vms import VirtualMachine
from ko_tui.backend.commands.pod_states.policy_check import PolicyUnchecked, Restricted
from ko_tui.backend.commands.status.unreached import PodLoss
from ko_tui.backend.commands.why.connections import NO_WAY_OUT
from ko_tui.backend.commands.why.vm_lifecycle import lifecycle_findings
from ko_tui.backend.commands.why.vm_notes import NOT_CONFIRMED, guest_notes
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.findings import add_unread, finding_of, is_up_to_guest, noting_unread, pod_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.untyped import untyped_finding, untyped_replace
from ko_tui.backend.model.vms.guest import Guest, GuestNic, read_guest, reported_addresses
from ko_tui.backend.model.vms.launcher_offers import attachment_key, cni_config
from ko_tui.backend.model.vms.settings import Origin, Settings
from ko_tui.backend.model.vms.stopped import StoppedVm, is_deleted
from ko_tui.backend.network.ports.guest import NicCheck, link_mtu
from ko_tui.backend.network.ports.guest_problems import (
    ALL_DHCP_SERVERS,
    ExtraAddress,
    GuestProblem,
    NoIpv6Address,
    NotRunning,
)
from ko_tui.backend.network.ports.launchers import (
    GuestNotChecked,
    Launcher,
    VmProblem,
    stale_nat_rules,
    unmet_requests,
)
from ko_tui.backend.network.ports.migration import PodsDiffer, StillPinned, Unpinned, check_released
from ko_tui.backend.network.ports.subject import Nic, Port, needs_port
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_, join, tr

_RESOLVERS = {CLUSTER_DNS: N_("of the cluster"), NODE_DNS: N_("of the node")}
_IPV4_ONLY = "vm.ipv4_only"
_DHCP_PORTS = {4: 67, 6: 547}


def with_guest(cluster: Cluster, nic: Endpoint, report: Report) -> Report:
    """Return the report on a running virt-launcher pod with what its guest gets; any other as it is."""
    if not nic.vm or nic.phase != "Running":
        return report
    model = current_model(cluster)
    parts = (_lifecycle_findings, _guest_findings, _problem_findings)
    own = [finding for part in parts for finding in findings_of(part, model, nic)]
    if any(check.key != NOT_CONFIRMED and RANK[check.severity] < RANK[Severity.INFO] for check in own):
        own = [check for check in own if check.key != NOT_CONFIRMED]
    titles = {check.title for check in own if check.severity not in PASSED}
    of_pod = [
        check for check in report.checks if check.title not in titles and not _is_other_pod_ip(nic, check)
    ]
    checks = [_for_guest(check, own) for check in (*of_pod, *own)]
    checks.sort(
        key=lambda check: (
            check.severity not in PASSED,
            check.severity is Severity.INFO,
            check.key == NOT_CONFIRMED,
            is_up_to_guest(check),
            isinstance(check.fault, PodLoss | Restricted | PolicyUnchecked) or check.key == NO_WAY_OUT,
        )
    )
    title = report.title.replace(nic.key, _name(nic)) if nic.is_primary else report.title
    return Report(_headline(nic, checks, own) or title, checks)


def _headline(nic: Endpoint, checks: Sequence[Finding], own: Sequence[Finding]) -> str:
    """Return the verdict on a VM; "" if that on its pod stands."""
    worst = min(
        checks,
        key=lambda each: (
            RANK[each.severity],
            each.key in (_IPV4_ONLY, NOT_CONFIRMED),
            each.key == "pod.unverified",
        ),
    )
    if worst.severity in PASSED or all(worst.key != each.key for each in own):
        return ""
    if worst.key == _IPV4_ONLY:
        return tr("{name} is set up for IPv4.", name=_name(nic))
    sentence = tr("{text}.", text=worst.title)
    if worst.facts.get("is_doubtful"):
        return join(
            " ", (tr("{name} may have static settings, which were not checked.", name=_name(nic)), sentence)
        )
    if worst.severity is Severity.INFO or worst.key == NOT_CONFIRMED:
        return join(" ", (tr("{name} is set up.", name=_name(nic)), sentence))
    return sentence


def _problem_findings(model: Model, nic: Endpoint) -> list[Finding]:
    """Return the problems of a VM, even if a step of its pod has failed."""
    ports = map(Nic.of, filter(needs_port, (nic, *nic.attached)))
    launcher = Launcher.named(Pod, nic.pod_key)
    result = check_subjects(model, [*ports, launcher])
    findings = []
    for problem in (
        problem
        for problem in result.problems
        if isinstance(problem, (GuestProblem, VmProblem, PodsDiffer, StillPinned, Unpinned))
    ):
        finding = pod_finding(problem, model.namespace)
        if isinstance(problem, GuestNotChecked):  # these two are only notes for the cluster
            finding = replace(finding, severity=Severity.UNKNOWN)
        elif isinstance(problem, NotRunning):
            finding = replace(finding, severity=Severity.CRITICAL)
        findings.append(finding)
    for error in result.unread.get(launcher, ()):
        add_unread(findings, error)
    return findings


def _lifecycle_findings(model: Model, nic: Endpoint) -> list[Finding]:
    findings: list[Finding] = []
    with noting_unread(findings):
        findings += lifecycle_findings(model, nic)
    return findings


def _name(nic: Endpoint) -> str:
    return f"vm/{nic.namespace}/{nic.vm}"


def _is_other_pod_ip(nic: Endpoint, step: Finding) -> bool:
    return step.key == "pod.started" and step.severity is Severity.OK and step.facts["address"] not in nic.ips


def _for_guest(finding: Finding, others: Sequence[Finding]) -> Finding:
    if finding.key == "pod.unverified":  # a probe cannot start in a guest
        if any(other.title in finding.evidence for other in others):
            finding = replace(finding, evidence=tr("see below"))
        return replace(finding, next_step=tr("Connect from inside the guest."))
    if not finding.facts.get("is_doubtful") or finding.key == _IPV4_ONLY:
        return finding
    effect = join(" ", (finding.effect, tr("Its cloud-init network data was not checked.")))
    return replace(finding, severity=Severity.UNKNOWN, effect=effect)


def _guest_findings(model: Model, port: Endpoint) -> list[Finding]:
    findings: list[Finding] = []
    with noting_unread(findings, "VirtualMachine"):
        guest = read_guest(model, port)
        if guest is None:
            return []
        for nic in guest.nics:
            findings += _nic_findings(model, guest, nic)
        findings += guest_notes(model, guest)
    return findings


def _nic_findings(model: Model, guest: Guest, nic: GuestNic) -> Iterator[Finding]:
    port = nic.port
    if port is None:
        if not cni_config(model, guest.pod, nic.network):
            yield _other_network(guest, nic)
        return
    facts = {"interface": nic.name, "binding": nic.interface.binding_name or "?", "subnet": port.switch}
    if not nic.offers:
        return
    details = [tr("{binding} binding, subnet {subnet}", **facts), nic.mac]
    if nic.interface.dhcp_options:
        details.append(f"dhcpOptions {' '.join(nic.interface.dhcp_options)}")
    yield untyped_finding(
        Severity.OK, "vm.nic", _nic_title(nic), join(", ", filter(None, details)), facts=facts
    )
    for settings in nic.settings:
        if settings.origin in (Origin.KUBEVIRT, Origin.PASST) and not settings.mtu:
            yield _settings_step(nic, replace(settings, mtu=link_mtu(model, guest, port)))
        else:
            yield _settings_step(nic, settings)
    if not nic.is_down:
        yield from _dhcp_trace(model, guest, nic, port)
        yield from _further_addresses(model, NicCheck(model, Nic.of(port), guest, nic), nic.settings)


def _nic_title(nic: GuestNic) -> str:
    return tr("Guest NIC {name}", name=nic.name)


def _other_network(guest: Guest, nic: GuestNic) -> Finding:
    facts = {
        "interface": nic.name,
        "network": attachment_key(guest.pod, nic.network) or "pod",
        "vm": guest.vm.key,
    }
    title = tr("NIC {interface} was not checked: it has no port in OVN", **facts)
    severity = Severity.INFO if guest.primary else Severity.UNKNOWN
    return untyped_finding(severity, "vm.other_network", title, facts["network"], facts=facts)


def _settings_step(nic: GuestNic, settings: Settings) -> Finding:
    """Return the row for what a NIC gets in one IP family."""
    facts = {
        "interface": nic.name,
        "family": settings.family,
        "origin": settings.origin.name.lower(),
        "addresses": list(settings.addresses),
        "router": settings.router,
        "dns": list(settings.dns),
        "mtu": settings.mtu,
    }
    origin = tr(settings.origin.value)
    if settings.origin is Origin.NONE:
        text = tr("no offer; the guest may have static settings")
    elif settings.is_read:
        text = tr("from {origin}: {values}", origin=origin, values=join(", ", _values(settings)))
    else:
        reported = settings.addresses or reported_addresses([nic.status], settings.family)
        text = join(", ", (tr("set by {origin}", origin=origin), *reported))
    severity = Severity.OK if settings.is_read and settings.addresses else Severity.SKIPPED
    facts["outcome"] = (Outcome.ALLOWED if severity is Severity.OK else Outcome.NOT_CHECKED).value
    return untyped_finding(severity, "vm.settings", f"{nic.name} IPv{settings.family}", text, facts=facts)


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
    facts = {"interface": nic.name, "vm": guest.vm.key}
    if settings.origin is Origin.OVN:
        source = f"{port.pod_key}@{port.provider}"
        request = TraceRequest(
            source, ALL_DHCP_SERVERS[family], Protocol.UDP, _DHCP_PORTS[family], engine="local"
        )
        diagnosis = trace_request(model.cluster, request).diagnosis
        if diagnosis.reason_key in ("acl", "no_dhcp"):
            title = tr("OVN does not respond to the DHCP requests of NIC {interface} of VM {vm}", **facts)
            advice = tr(
                "Trace one: ko-tui trace {source} {address} udp {port}",
                source=source,
                address=request.destination,
                port=str(request.dst_port),
            )
            severity = Severity.WARNING if diagnosis.verdict in STOPPING else Severity.UNKNOWN
            yield untyped_finding(severity, "vm.no_reply", title, diagnosis.headline, next_step=advice)


def _further_addresses(model: Model, check: NicCheck, offers: Sequence[Settings]) -> Iterator[Finding]:
    """Yield the notes that a NIC has an extra IPv4 address, or is dual-stack but is not offered IPv6."""
    first, *others = offers
    if (extra := check.extra_address()) and not any(
        isinstance(each, ExtraAddress) for each in check.ip(first)
    ):
        yield replace(finding_of(extra, model.namespace), severity=Severity.INFO)
    for problem in (problem for settings in others for problem in check.ip(settings)):
        if isinstance(problem, NoIpv6Address):
            yield untyped_replace(
                finding_of(problem, model.namespace), severity=Severity.INFO, key=_IPV4_ONLY
            )


def _kept_port(model: Model, name: str, facts: dict[str, str]) -> Iterator[Finding]:
    if binding(model, name):
        yield untyped_finding(Severity.OK, "vm.kept_port", tr("Logical switch port"), name, facts=facts)
    for problem in check_released(model, Port.named(name)):
        yield finding_of(problem, model.namespace)


def explain_stopped(cluster: Cluster, vm: StoppedVm) -> Report:
    """Return the addresses and ports that a VM without a pod keeps."""
    model = current_model(cluster)
    steps: list[Finding] = []
    for ip in vm.ips:
        facts = {"address": ", ".join((*ip.addresses, *ip.macs)), "subnet": ip.subnet, "port": ip.name}
        text = tr("{address} in subnet {subnet}", **facts)
        steps.append(
            untyped_finding(Severity.OK, "vm.kept_address", tr("Address reserved"), text, facts=facts)
        )
        with noting_unread(steps):
            steps += _kept_port(model, ip.name, facts)
    if read_or(False, is_deleted, model, vm.key):
        title = tr("VM {vm} does not exist, but its IP objects remain", vm=vm.key)
        names = ", ".join(ip.name for ip in vm.ips)
        steps.append(
            untyped_finding(
                Severity.WARNING, "vm.deleted", title, names, tr("No other pod can get this address.")
            )
        )
        return Report(tr("{text}.", text=title), steps)
    title = tr("VM {vm} is not running", vm=vm.key)
    state = vm.definition.state if vm.definition else tr("its VirtualMachine is not available")
    advice = tr(
        "Check its state: kubectl describe virtualmachine -n {namespace} {name}",
        namespace=vm.namespace,
        name=vm.name,
    )
    steps.append(untyped_finding(Severity.WARNING, "vm.stopped", title, state, tr("It has no pod."), advice))
    subject = ObjectSubject.named(VirtualMachine, vm.key)
    problems = list(unmet_requests(subject, vm.definition, vm.ports)) if vm.definition else []
    with noting_unread(steps):
        problems += stale_nat_rules(model, subject, vm.key, vm.ports)
    steps += (finding_of(problem, model.namespace) for problem in problems)
    return Report(tr("{text}.", text=title), steps)
