"""The part of ``why`` that is about the guest of a VM."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.pod_states.policy_check import PolicyUnchecked, Restricted
from ko_tui.backend.commands.pod_states.steps import Started
from ko_tui.backend.commands.status.unreached import PodLoss
from ko_tui.backend.commands.why.connection_faults import NoWayOut, PathNotChecked
from ko_tui.backend.commands.why.vm_lifecycle import lifecycle_findings
from ko_tui.backend.commands.why.vm_nics import Ipv4Only, guest_findings
from ko_tui.backend.commands.why.vm_notes import NotConfirmed
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.findings import add_unread, is_up_to_guest, noting_unread, pod_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.network.ports.guest_problems import GuestProblem, NotRunning
from ko_tui.backend.network.ports.launchers import GuestNotChecked, Launcher, VmProblem
from ko_tui.backend.network.ports.migration import PodsDiffer, StillPinned, Unpinned
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.texts.i18n import join, tr


def vm_steps(cluster: Cluster, nic: Endpoint, steps: Sequence[Finding]) -> Report:
    """Return the ``steps`` of a running virt-launcher pod and those of its guest. See :func:`_headline`."""
    model = current_model(cluster)
    parts = (_lifecycle_findings, guest_findings, _problem_findings)
    own = [finding for part in parts for finding in findings_of(part, model, nic)]
    certain = [check for check in own if not isinstance(check.fault, NotConfirmed)]
    if any(RANK[check.severity] < RANK[Severity.INFO] for check in certain):
        own = certain
    titles = {check.title for check in own if check.severity not in PASSED}
    of_pod = [step for step in steps if step.title not in titles and not _is_other_pod_ip(nic, step)]
    checks = [_for_guest(check, own) for check in (*of_pod, *own)]
    checks.sort(
        key=lambda check: (
            check.severity not in PASSED,
            check.severity is Severity.INFO,
            isinstance(check.fault, NotConfirmed),
            is_up_to_guest(check),
            isinstance(check.fault, PodLoss | Restricted | PolicyUnchecked | NoWayOut),
        )
    )
    return Report(_headline(nic, checks, own), checks)


def _headline(nic: Endpoint, checks: Sequence[Finding], own: Sequence[Finding]) -> str:
    """Return the verdict on a VM; "" if that on its pod stands."""
    worst = min(
        checks,
        key=lambda each: (
            RANK[each.severity],
            isinstance(each.fault, Ipv4Only | NotConfirmed),
            isinstance(each.fault, PathNotChecked),
        ),
    )
    if worst.severity in PASSED or all(worst.fault.category != each.fault.category for each in own):
        return ""
    if isinstance(worst.fault, Ipv4Only):
        return tr("{name} is set up for IPv4.", name=vm_name(nic))
    sentence = tr("{text}.", text=worst.title)
    if _is_doubtful(worst):
        return join(
            " ", (tr("{name} may have static settings, which were not checked.", name=vm_name(nic)), sentence)
        )
    if worst.severity is Severity.INFO or isinstance(worst.fault, NotConfirmed):
        return join(" ", (tr("{name} is set up.", name=vm_name(nic)), sentence))
    return sentence


def _problem_findings(model: Model, nic: Endpoint) -> list[Finding]:
    """Return the problems of a VM, even if a step of its pod has failed."""
    ports = map(Nic.of, filter(needs_port, (nic, *nic.attached)))
    launcher = Launcher.named(Pod, nic.pod_key)
    result = check_subjects(model, [*ports, launcher])
    findings = []
    kinds = GuestProblem, VmProblem, PodsDiffer, StillPinned, Unpinned
    for problem in (each for each in result.problems if isinstance(each, kinds)):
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


def vm_name(nic: Endpoint) -> str:
    return f"vm/{nic.namespace}/{nic.vm}"


def _is_other_pod_ip(nic: Endpoint, step: Finding) -> bool:
    return isinstance(step.fault, Started) and step.fault.address not in nic.ips


def _is_doubtful(finding: Finding) -> bool:
    return isinstance(finding.fault, GuestProblem) and finding.fault.is_doubtful


def _for_guest(finding: Finding, others: Sequence[Finding]) -> Finding:
    if isinstance(finding.fault, PathNotChecked):  # a probe cannot start in a guest
        if any(other.title in finding.evidence for other in others):
            finding = replace(finding, evidence=tr("see below"))
        return replace(finding, next_step=tr("Connect from inside the guest."))
    if not _is_doubtful(finding):
        return finding
    effect = join(" ", (finding.effect, tr("Its cloud-init network data was not checked.")))
    return replace(finding, severity=Severity.UNKNOWN, effect=effect)
