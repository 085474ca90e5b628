"""Check one pod: the steps to its network, and then what it needs while it runs."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.vms import VmDefinition
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.commands.pod_states.steps import Started
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.report_result import checks_ok
from ko_tui.backend.commands.why.answer import Parts
from ko_tui.backend.commands.why.connection_faults import losses_in
from ko_tui.backend.commands.why.dependencies import additions, problems_of_object
from ko_tui.backend.commands.why.destinations import host_destination_steps
from ko_tui.backend.commands.why.kubelet_probes import readiness_findings
from ko_tui.backend.commands.why.open_steps import open_steps
from ko_tui.backend.commands.why.pod_title import pod_title
from ko_tui.backend.commands.why.records import differing_records
from ko_tui.backend.commands.why.running_pod import check_running
from ko_tui.backend.commands.why.vm import vm_name, vm_steps
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Report
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.gateways.pods import named_gateways
from ko_tui.backend.network.nodes.pinger import DNS_SERVICE
from ko_tui.backend.network.object_view import read_view
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.commands.why.prefetch import prefetch_for_why


def pod_parts(cluster: Cluster, kind: type[Pod | VmDefinition], key: str, steps: Report) -> Parts:
    """Return the steps of a pod or VM, the problems of all that it depends on, and its view."""
    model = current_model(cluster)
    item = read_or(None, model.object, kind, key)
    if item is None:
        return Parts(steps)
    lacks_dns = any(each.loss.is_like(NoEndpoints) for each in losses_in(steps.findings))
    dns = [("Service", DNS_SERVICE)] if lacks_dns else []
    used = [*dns, *named_gateways(item)] if isinstance(item, Pod) else []
    related = problems_of_object(model, item, *used)
    causes, own, others = additions(model, item, related, steps.findings, checks_ok(steps.checks))
    return Parts(steps, item, read_view(model, item, related, others), causes, own)


def pod_steps(cluster: Cluster, nic: Endpoint, cancel: Cancel, frontend: Frontend, *, probe: bool) -> Report:
    """Return the steps of a pod. The headline is that of the kubelet's probes, of its guest, or of its network."""
    if probe and not cluster.live:
        raise UsageError(tr("why --probe needs a live cluster."), tr("Omit --probe."))
    is_running = nic.phase == "Running"
    with frontend.interruptible(tr("stopping")):
        if cluster.live and nic.lsp and is_running:
            prefetch_for_why(cluster, nic, cancel)
        network = _network_steps(cluster, nic, cancel, frontend, probe=probe)
        is_host = nic.host_network and is_running
        doubts = findings_of(host_destination_steps, cluster, nic, cancel) if is_host else []
        steps = [*doubts, *network.checks]
        title = doubts[0].title if doubts else network.title
        guest = vm_steps(cluster, nic, steps) if nic.vm and is_running else Report("", steps)
        if nic.vm and is_running and nic.is_primary:
            title = title.replace(nic.key, vm_name(nic))
        model = current_model(cluster)
        is_set_up = nic.host_network or any(step.fault.is_like(Started) for step in guest.checks)
        pod = read_or(None, model.object, Pod, nic.pod_key) if is_set_up else None
        probes = list(readiness_findings(model, pod, cancel)) if pod else []
    title = _unready_title(nic, probes[0]) if probes else guest.title or title
    return Report(title, [*probes, *guest.checks])


def _unready_title(nic: Endpoint, probe: Finding) -> str:
    if probe.severity is Severity.CRITICAL:
        return tr("{pod} is not ready: {cause}.", pod=nic.key, cause=probe.title)
    return tr("{pod} is not ready.", pod=nic.key)


def _network_steps(
    cluster: Cluster, nic: Endpoint, cancel: Cancel, frontend: Frontend, *, probe: bool
) -> Report:
    """Return the steps to a pod's network and, if all are done, the problems behind ``pods`` and its connections."""
    nics = (nic, *nic.attached)
    setup = pod_network(cluster, *nics, ahead=True)
    if RANK[setup.worst] >= RANK[Severity.INFO]:
        later = findings_of(check_running, cluster, nics, cancel, probe, frontend)
        return Report(pod_title(nic, later) or setup.title, [*setup.checks, *later])
    steps = [*setup.checks, *open_steps(setup.checks)]
    steps += findings_of(differing_records, current_model(cluster), nics)
    return Report(setup.title, sorted(steps, key=lambda step: step.severity not in PASSED))
