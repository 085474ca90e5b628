"""The part of ``why`` that is about the guest of a VM, and the answer for a VM without a pod."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, NODE_DNS
from ko_tui.backend.commands.why.vm_lifecycle import lifecycle_findings, stale_nat_rules
from ko_tui.backend.commands.why.vm_notes import guest_notes, template_notes
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.finding import PASSED, RANK, Finding, Report, Severity
from ko_tui.backend.model.findings import finding_of, noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.vms.earlier_macs import earlier_mac
from ko_tui.backend.model.vms.guest import Guest, GuestNic, read_guest, reported_addresses
from ko_tui.backend.model.vms.launcher_offers import attachment_key, cni_config
from ko_tui.backend.model.vms.settings import Origin, Settings
from ko_tui.backend.model.vms.stopped import StoppedVm, is_deleted
from ko_tui.backend.network.ports.guest import NicCheck, link_mtu
from ko_tui.backend.network.ports.guest_problems import ALL_DHCP_SERVERS, NoDns, NoIpv6Address
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.whole import trace_request
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.verdict import Verdict

_RESOLVERS = {CLUSTER_DNS: N_("of the cluster"), NODE_DNS: N_("of the node")}
_IPV4_ONLY = "vm.ipv4_only"
_DHCP_PORTS = {4: 67, 6: 547}


def with_guest(cluster: Cluster, nic: Endpoint, report: Report) -> Report:
    """Return the report on a running virt-launcher pod with what its guest gets; any other as it is."""
    if not nic.vm or nic.phase != "Running" or cluster.is_past:
        return report
    model = current_model(cluster)
    own = [*findings_of(_lifecycle_findings, model, nic), *findings_of(_guest_findings, model, nic)]
    of_pod = [check for check in report.checks if not _is_other_pod_ip(nic, check)]
    if any(check.key == "vm.no_lease" and check.facts["port"] == nic.lsp for check in own):
        of_pod = [check for check in of_pod if check.key != "pod.traced"]  # from an address that it lacks
    titles = {check.title for check in of_pod if check.severity not in PASSED}
    own = [check for check in own if check.title not in titles]
    checks = [_for_guest(check, of_pod) for check in (*of_pod, *own)]
    checks.sort(key=lambda check: (check.severity not in PASSED, check.severity is Severity.INFO))
    title = report.title.replace(nic.key, _name(nic)) if nic.is_primary else report.title
    return Report(_headline(nic, checks, own) or title, checks)


def _headline(nic: Endpoint, checks: Sequence[Finding], own: Sequence[Finding]) -> str:
    """Return the verdict on a VM; "" if that on its pod stands."""
    worst = min(
        checks, key=lambda each: (RANK[each.severity], each.key == _IPV4_ONLY, each.key == "pod.unverified")
    )
    if worst.severity in PASSED or not (worst.key.startswith("vm.") or worst in own):
        return ""
    if worst.key == _IPV4_ONLY:
        return tr("The IPv4 network of {name} is OK.", name=_name(nic))
    sentence = tr("{text}.", text=worst.title)
    if worst.facts.get("is_doubtful"):
        return join(
            " ", (tr("{name} may have static settings, which were not checked.", name=_name(nic)), sentence)
        )
    if worst.severity is Severity.INFO:
        return join(" ", (tr("{name} is set up.", name=_name(nic)), sentence))
    return sentence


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
        if any(other.key.startswith("vm.") and other.title in finding.evidence for other in others):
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
            title = tr("The guest of {name} was not checked", name=_name(port))
            why = tr("its VirtualMachineInstance is not available, or lists no networks")
            return [Finding(Severity.UNKNOWN, "vm.unread", title, why)]
        for nic in guest.nics:
            findings += _nic_findings(model, guest, nic)
        findings += guest_notes(model, guest)
    return findings


def _nic_findings(model: Model, guest: Guest, nic: GuestNic) -> Iterator[Finding]:
    port = nic.port
    if port is None:
        yield _without_port(model, guest, nic)
        return
    facts = {"interface": nic.name, "binding": nic.interface.binding_name or "?", "subnet": port.switch}
    if not nic.offers:
        title = tr("NIC {interface} was not checked: its binding {binding} is not known", **facts)
        yield Finding(Severity.UNKNOWN, "vm.binding", title, facts=facts)
        return
    details = [tr("{binding} binding, subnet {subnet}", **facts), nic.mac]
    if nic.interface.dhcp_options:
        details.append(f"dhcpOptions {' '.join(nic.interface.dhcp_options)}")
    yield Finding(Severity.OK, "vm.nic", _nic_title(nic), join(", ", filter(None, details)), facts=facts)
    for settings in nic.settings:
        if settings.origin in (Origin.KUBEVIRT, Origin.PASST) and not settings.mtu:
            yield _settings_step(nic, replace(settings, mtu=link_mtu(model, guest, port)))
        else:
            yield _settings_step(nic, settings)
    if not nic.is_down:
        yield from _lease_findings(model, guest, nic, port)
        yield from _further_addresses(model, NicCheck(model, Nic.of(port), guest, nic), nic.settings[1:])


def _nic_title(nic: GuestNic) -> str:
    return tr("Guest NIC {name}", name=nic.name)


def _without_port(model: Model, guest: Guest, nic: GuestNic) -> Finding:
    facts = {
        "interface": nic.name,
        "network": attachment_key(guest.pod, nic.network) or "pod",
        "vm": guest.vm.key,
    }
    if not cni_config(model, guest.pod, nic.network):
        title = tr("NIC {interface} was not checked: it has no port in OVN", **facts)
        severity = Severity.INFO if guest.primary else Severity.UNKNOWN
        return Finding(severity, "vm.other_network", title, facts["network"], facts=facts)
    return Finding(
        Severity.WARNING,
        "vm.not_plugged",
        tr("NIC {interface} of VM {vm} is not plugged into its pod", **facts),
        tr("the pod has no address from Kube-OVN for the network {network}", **facts),
        next_step=tr(
            "A NIC that was added to a running VM needs a migration, or Multus' dynamic networks controller."
        ),
        facts=facts,
    )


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
    return Finding(severity, "vm.settings", f"{nic.name} IPv{settings.family}", text, facts=facts)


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


def _lease_findings(model: Model, guest: Guest, nic: GuestNic, port: Endpoint) -> Iterator[Finding]:
    """Yield why a guest does not have the address that it is offered."""
    settings = nic.settings[0]
    family = settings.family
    facts = {"interface": nic.name, "vm": guest.vm.key}
    lacks_address = nic.status.is_from_agent and not reported_addresses([nic.status], family)
    lacks_address &= port.ip(family) not in reported_addresses(guest.vm.status.interfaces, family)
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
            why = next(finding.title for finding in diagnosis.findings if finding.verdict)
            severity = Severity.WARNING if diagnosis.verdict is Verdict.DROPPED else Severity.UNKNOWN
            yield Finding(severity, "vm.no_reply", title, why, next_step=advice)
            return
    if lacks_address and (settings.addresses or not settings.is_read):
        yield _no_lease(model, guest, nic, port)


def _no_lease(model: Model, guest: Guest, nic: GuestNic, port: Endpoint) -> Finding:
    facts = {"interface": nic.name, "vm": guest.vm.key, "port": port.lsp, "mac": nic.mac or port.mac}
    title = tr("The guest agent of VM {vm} reports no address on NIC {interface}", **facts)
    why = tr("it should get one from {origin}", origin=tr(nic.settings[0].origin.value))
    advice = tr(
        "Check that the guest configures the NIC with the MAC address {mac}. Settings that match an earlier MAC "
        "address, as in netplan, no longer apply.",
        **facts,
    )
    if earlier := earlier_mac(model, nic, port):
        facts["earlier"], facts["source"] = earlier
        title = tr(
            "The MAC address of NIC {interface} of VM {vm} has changed, and the NIC has no IP address",
            **facts,
        )
        why = tr("now {mac}; {earlier} in {source}", **facts)
    elif nic is not guest.nics[0]:
        advice = tr(
            "Check in the guest that this NIC is up and configured. Many images configure only the first."
        )
    return Finding(Severity.WARNING, "vm.no_lease", title, why, next_step=advice, facts=facts)


def _further_addresses(model: Model, check: NicCheck, others: Sequence[Settings]) -> Iterator[Finding]:
    """Yield an extra IPv4 address, and the IPv6 problems of a dual-stack NIC. It need not be offered IPv6."""
    if extra := check.extra_address():
        yield replace(finding_of(extra, model.namespace), severity=Severity.INFO)
    for problem in (problem for settings in others for problem in check.ip(settings)):
        finding = finding_of(problem, model.namespace)
        if isinstance(problem, NoIpv6Address):
            yield replace(finding, severity=Severity.INFO, key=_IPV4_ONLY)
        elif not isinstance(problem, NoDns):
            yield finding


def _kept_port(model: Model, name: str, facts: dict[str, str]) -> Iterator[Finding]:
    """kube-ovn-controller removes requested-chassis when the pod of a VM is deleted (pkg/controller/pod.go)."""
    port = binding(model, name)
    if port is None:
        return
    yield Finding(Severity.OK, "vm.kept_port", tr("Logical switch port"), name, facts=facts)
    if port.hosts:
        title = tr("Port {port} is still pinned to {hosts}", port=name, hosts=", ".join(port.hosts))
        yield Finding(
            Severity.WARNING, "vm.pinned", title, "requested-chassis", tr("No other node can bind it.")
        )


def explain_stopped(cluster: Cluster, vm: StoppedVm) -> Report:
    """Return the addresses and ports that a VM without a pod keeps."""
    steps: list[Finding] = []
    for ip in vm.ips:
        facts = {"address": ", ".join((*ip.addresses, *ip.macs)), "subnet": ip.subnet, "port": ip.name}
        text = tr("{address} in subnet {subnet}", **facts)
        steps.append(Finding(Severity.OK, "vm.kept_address", tr("Address kept"), text, facts=facts))
        with noting_unread(steps):
            steps += _kept_port(current_model(cluster), ip.name, facts)
    if is_deleted(cluster, vm):
        title = tr("VM {vm} does not exist, but its IP objects remain", vm=vm.key)
        names = ", ".join(ip.name for ip in vm.ips)
        steps.append(
            Finding(Severity.WARNING, "vm.deleted", title, names, tr("No other pod can get this address."))
        )
        return Report(tr("{text}.", text=title), steps)
    title = tr("VM {vm} is not running", vm=vm.key)
    state = vm.definition.state if vm.definition else tr("its VirtualMachine is not available")
    advice = tr(
        "Check its state: kubectl describe virtualmachine -n {namespace} {name}",
        namespace=vm.namespace,
        name=vm.name,
    )
    steps.append(Finding(Severity.WARNING, "vm.stopped", title, state, tr("It has no pod."), advice))
    with noting_unread(steps):
        steps += stale_nat_rules(current_model(cluster), vm.ports)
    if vm.definition:
        steps += template_notes(vm.definition, vm.ports)
    return Report(tr("{text}.", text=title), steps)
