"""Check one pod: the steps to its network, and then what it needs while it runs."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.commands.pod_states.steps import Started
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.commands.why.destinations import host_destination_steps
from ko_tui.backend.commands.why.kubelet_probes import readiness_findings
from ko_tui.backend.commands.why.open_steps import open_steps
from ko_tui.backend.commands.why.pod_title import pod_title
from ko_tui.backend.commands.why.records import differing_records
from ko_tui.backend.commands.why.running_pod import check_running
from ko_tui.backend.commands.why.vm import with_guest
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Report
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.commands.why.prefetch import prefetch_for_why


def explain_pod(
    cluster: Cluster, nic: Endpoint, cancel: Cancel, frontend: Frontend, *, probe: bool
) -> ReportResult:
    """Return the steps to the network of a pod, and the probes of the kubelet if it is not ready."""
    if probe and not cluster.live:
        raise UsageError(tr("why --probe needs a live cluster."), tr("Omit --probe."))
    with frontend.interruptible(tr("stopping")):
        report = explain_network(cluster, nic, cancel, probe=probe, frontend=frontend)
        result = report_result(_with_readiness(cluster, nic, report, cancel))
    return replace(result, has_steps=True, source="" if nic.why_untraceable else nic.key)


def _with_readiness(cluster: Cluster, nic: Endpoint, report: Report, cancel: Cancel) -> Report:
    """Return a report that starts with the kubelet's probes, if its pod is set up but not ready."""
    model = current_model(cluster)
    is_set_up = nic.host_network or any(step.fault.is_like(Started) for step in report.checks)
    pod = read_or(None, model.object, Pod, nic.pod_key) if is_set_up else None
    probes = list(readiness_findings(model, pod, cancel)) if pod else []
    if not probes:
        return report
    title = tr("{pod} is not ready.", pod=nic.key)
    if probes[0].severity is Severity.CRITICAL:
        title = tr("{pod} is not ready: {cause}.", pod=nic.key, cause=probes[0].title)
    return Report(title, [*probes, *report.checks])


def explain_network(
    cluster: Cluster,
    nic: Endpoint,
    cancel: Cancel | None = None,
    *,
    probe: bool = False,
    frontend: Frontend | None = None,
) -> Report:
    """Return the steps to a pod's network and, if all are done, the problems behind ``pods`` and its connections."""
    if cluster.live and nic.lsp and nic.phase == "Running":
        prefetch_for_why(cluster, nic, cancel)
    report = pod_network(cluster, nic, *nic.attached, ahead=True)
    if RANK[report.worst] >= RANK[Severity.INFO]:
        later = findings_of(
            check_running, cluster, (nic, *nic.attached), cancel, probe, frontend or Frontend()
        )
        report = Report(pod_title(nic, later) or report.title, [*report.checks, *later])
    else:
        report.checks += list(open_steps(report.checks))
        report.checks += findings_of(differing_records, current_model(cluster), (nic, *nic.attached))
        report.checks.sort(key=lambda check: check.severity not in PASSED)
    if nic.host_network and nic.phase == "Running":
        doubts = findings_of(host_destination_steps, cluster, nic, cancel)
        report = Report(doubts[0].title if doubts else report.title, [*doubts, *report.checks])
    return with_guest(cluster, nic, report)
