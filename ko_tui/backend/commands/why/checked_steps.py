"""Turn the checks of a running pod into steps."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.pod_states.pod_network import containers_step
from ko_tui.backend.commands.pod_states.port_states import EndpointChecks, EndpointTraces, endpoint_findings
from ko_tui.backend.commands.pod_states.row_state import RowState, row_state
from ko_tui.backend.commands.status.unreached import PodLoss, Unverified
from ko_tui.backend.commands.why.records import differing_records
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.pods import INSIDE_PODS
from ko_tui.backend.model.fault import Fault, Passed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of, noting_unread, omitted_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.backend.network.ports.inside import AddressRemoved, MacChanged
from ko_tui.backend.network.ports.rows import gateway_conflicts
from ko_tui.backend.network.subnets.addresses import shared_addresses
from ko_tui.errors import PolicyRefusal
from ko_tui.texts.i18n import N_, join, tr


class AddressInside(Passed, frozen=True):
    key = "pod.inside"
    title = N_("Address inside the pod")
    evidence = "{address}"
    address: str


class InsideUnread(Fault, frozen=True):
    key = "pod.inside"
    title = AddressInside.title
    severity: Severity
    evidence: str
    advice: str


def checked_steps(
    cluster: Cluster, nics: Sequence[Endpoint], checks: EndpointChecks, traces: EndpointTraces
) -> list[Finding]:
    """Return what was read inside a pod, what was left out, and its problems. Its connections are not included."""
    model = current_model(cluster)
    states = dict.fromkeys(state for nic in nics for state in endpoint_findings(nic, checks, traces))
    shown = (state for state in states if state.severity not in PASSED and not _is_shown_as_step(state))
    return [
        *_inside_steps(nics, checks),
        *_omitted_steps(checks),
        *findings_of(_object_findings, model, nics),
        *(
            containers_step(cluster, nics[0]) if row_state(each) is RowState.STARTING else each
            for each in shown
        ),
        *checks.reports.get(nics[0].pod_key, ()),
        *findings_of(differing_records, model, nics),
        *checks.result.crashes,
    ]


def _is_shown_as_step(state: Finding) -> bool:
    return isinstance(state.fault, PodLoss | Unverified) or row_state(state) is RowState.OTHER_CNI


def _inside_steps(nics: Sequence[Endpoint], checks: EndpointChecks) -> Iterator[Finding]:
    """Yield the step that the pod has its addresses, or why there is no way to read them."""
    problems = (problem for nic in nics for problem in checks.problems.own(nic))
    is_changed = any(isinstance(problem, (AddressRemoved, MacChanged)) for problem in problems)
    if checks.entered_pods and not is_changed:
        address = ", ".join(ip for nic in nics if nic.lsp for ip in nic.ips)
        yield Finding.of(AddressInside(address))
    for error in checks.result.errors:
        if error.source == INSIDE_PODS and not error.is_error and error.node in ("", nics[0].node):
            severity = Severity.SKIPPED if isinstance(error.cause, PolicyRefusal) else Severity.UNKNOWN
            yield Finding.of(InsideUnread(severity, error.reason, error.advice))


def _omitted_steps(checks: EndpointChecks) -> Iterator[Finding]:
    """Yield a step for what a snapshot or the mode leaves out, unless that has a step of its own."""
    errors = (error for error in checks.result.left_out if error.source != INSIDE_PODS or error.is_not_saved)
    if omitted := omitted_finding(errors):
        yield replace(omitted, title=tr("Other"), evidence=join(". ", (omitted.title, omitted.evidence)))


def _object_findings(model: Model, nics: Sequence[Endpoint]) -> list[Finding]:
    """Return the problems of a pod's addresses and gateways."""
    problems: list[Problem] = []
    unread: list[Finding] = []
    with noting_unread(unread):
        problems += (problem for nic in nics for problem in shared_addresses(model, nic))
        problems += (problem for nic in nics for problem in gateway_conflicts(model, nic.lsp))
    return [*(finding_of(problem, model.namespace) for problem in problems), *unread]
