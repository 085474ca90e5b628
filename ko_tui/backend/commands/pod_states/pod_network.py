"""Find out why a pod has no network: check each step from the pod to its interface, up to the first that is missing.

Sources: kube-ovn pkg/controller/pod.go (address, port, IP object and annotations, in this order) and
pkg/daemon/handler.go (the interface); ovn-sb(5), Port_Binding.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import (
    ENDED_PHASES,
    Endpoint,
    has_port,
    logical_port,
    nics_of_pod,
)
from ko_tui.backend.access.cluster.pods import CNI, CONTROLLER, OvsNotReadyError, why_not_running
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import NODES, PODS, NotFoundError
from ko_tui.backend.commands.pod_states.address_use import explain_shortage
from ko_tui.backend.commands.pod_states.row_state import RowState
from ko_tui.backend.commands.pod_states.steps import (
    Allocated,
    AwaitsContainers,
    Bound,
    ComponentDown,
    InterfaceFound,
    IpWritten,
    JustScheduled,
    NoPodIp,
    NoSuchNode,
    OnHostNetwork,
    OutsideOvn,
    PluginFails,
    PortFound,
    PullsImage,
    Routed,
    Scheduled,
    Started,
    StepUnread,
    SubnetFound,
    Unscheduled,
    Unwritten,
)
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.crashes import (
    Crash,
    findings_of,
    run_check,
)
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.clock import scheduled_seconds
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.pod_events import PULLING, last_kubelet_event, waits_for_kubelet
from ko_tui.backend.model.facts.pod_messages import ComponentMessages, log_tail
from ko_tui.backend.model.facts.pods import INSIDE_PODS
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, Report, caused_by
from ko_tui.backend.model.findings import Brief, finding_of, in_brief, pod_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.control_plane.empty_database import check_contents
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.daemon_errors import with_pod_log
from ko_tui.backend.network.nodes.conditions import not_ready
from ko_tui.backend.network.nodes.daemons import DatabaseUnreachable
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.binding import (
    Misplaced,
    NeverPlugged,
    NotStarted,
    PluggedByOther,
    StartFailed,
    Unbound,
    Unplugged,
)
from ko_tui.backend.network.ports.interface import InterfaceDown, InterfaceLost, NotUp
from ko_tui.backend.network.ports.migration import TargetNotRequested
from ko_tui.backend.network.ports.rows import Disabled, Missing, NotHandled, NotInNorthbound
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.network.subnets.addresses import unusable_addresses
from ko_tui.backend.network.subnets.counters import SubnetFull
from ko_tui.backend.network.subnets.refusals.check import (
    Refused,
    RefusedByIpam,
    awaited_subnets,
    find_refusal,
)
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed, check_plugin
from ko_tui.backend.network.subnets.refusals.pools import FullPool
from ko_tui.backend.network.subnets.refusals.providers import requested_providers, unusable_providers
from ko_tui.backend.network.subnets.refusals.subject import NO_ADDRESS, PendingPod, subnet_names
from ko_tui.backend.network.subnets.refusals.subnets import UnusableSubnet, lacking_subnet
from ko_tui.backend.paths.trace.gateway_check import failed_gateway_check
from ko_tui.errors import KoError
from ko_tui.ovn.explain.logs.messages import kube_ovn_message, parse_line
from ko_tui.texts.i18n import english, join, tr

IPS = IP.resource
GRACE_SECONDS = 10.0  # the time that a pod may be on its node without a network
_REFUSABLE_STEPS = (Missing, Unwritten)
_PLUGIN_STEPS = (Unbound, NotUp, NoPodIp)
_CUT_OFF = (Missing, Disabled, Unbound, Misplaced, InterfaceDown, InterfaceLost, NotUp, TargetNotRequested)
_StepReader = Callable[[], list[Finding]]


def pod_network(cluster: Cluster, nic: Endpoint, *other_nics: Endpoint, ahead: bool = False) -> Report:
    """Return the steps to a pod's network that are done, and the first that is not. Raises ClusterError.

    If the controller refuses the pod, its reason replaces the missing step.
    With ``ahead``, all steps are read at once: that is
    faster, but also reads those after a missing one.
    """
    pod = Pod(cluster.source.get(PODS, nic.namespace, nic.name))
    nics = _nics_in_ovn(cluster, pod, nic, other_nics)
    if why := _why_not_in_ovn(nics[0]):
        has_node = nic.host_network and nic.node
        advice = tr("Check the node: ko-tui why node/{node}", node=nic.node) if has_node else ""
        note = Finding.of((OnHostNetwork if nic.host_network else OutsideOvn)(nic.key, why, advice))
        return Report(tr("{text}.", text=note.title), [note])
    is_new = not pod.ip and 0 < scheduled_seconds(cluster, pod) < GRACE_SECONDS
    done: dict[tuple[type[Fault], str], Finding] = {}  # some steps are the same for every NIC
    messages = {component: ComponentMessages(cluster, component, pod) for component in (CONTROLLER, CNI)}
    try:
        for component, step in _steps(cluster, pod, [_with_port(pod, each) for each in nics], ahead=ahead):
            if step.severity is not Severity.OK:
                failed = [step]
                if component and not isinstance(step, Crash):
                    explained = run_check(_explained, cluster, pod, component, step, messages[component])
                    failed = [step, explained] if isinstance(explained, Crash) else explained
                has_cause = failed[0] != step or (isinstance(step.fault, Unplugged) and step.fault.error)
                if is_new and not has_cause and step.fault.is_like(*_REFUSABLE_STEPS, *_PLUGIN_STEPS):
                    failed = [_still_starting(step)]
                cause = _rated_for_pod(failed[0])
                return Report(
                    failure_headline(nic, cause),
                    [*_without_blamed_subnet(done.values(), cause), cause, *failed[1:]],
                )
            done.setdefault((type(step.fault), step.evidence), step)
    except KoError as error:
        step = _unreadable_step(pod, error)
        return Report(failure_headline(nic, step), [*done.values(), step])
    return Report(tr("The network of {pod} is OK.", pod=nic.key), list(done.values()))


def _still_starting(step: Finding) -> Finding:
    """Return a missing step of a new pod, for which no cause was found, as unknown."""
    return Finding.of(JustScheduled(RowState.STARTING, step.title, tr("Check again in a few seconds.")))


def containers_step(cluster: Cluster, nic: Endpoint) -> Finding:
    """Return why a pending pod that has been connected is not checked further."""
    pod = read_or(None, current_model(cluster).object, Pod, nic.pod_key)
    advice = tr(StartFailed.advice, namespace=nic.namespace, name=nic.name)
    state = why_not_running(pod.raw) if pod else ""
    return Finding.of(AwaitsContainers(RowState.CONTAINERS, state, advice))


def _rated_for_pod(cause: Finding) -> Finding:
    """Return why a pod has no network as critical, even if it is only a warning for the cluster."""
    if isinstance(cause.fault, NotStarted):  # not a network fault
        return cause
    return replace(cause, severity=Severity.CRITICAL) if cause.severity is Severity.WARNING else cause


def _without_blamed_subnet(done: Iterable[Finding], cause: Finding) -> list[Finding]:
    """Return the steps that are done, without that of a subnet which exists but is the cause."""
    fault = cause.fault
    blamed = _names(fault.subnet) if isinstance(fault, UnusableSubnet) else set()
    if isinstance(fault, SubnetFull) and fault.is_like(SubnetFull):
        blamed = {fault.subject.name}
    return [
        step
        for step in done
        if not (isinstance(step.fault, SubnetFound) and blamed & _names(step.fault.name))
    ]


def _names(text: str) -> set[str]:
    return {name.strip() for name in text.split(",")}


def _nics_in_ovn(
    cluster: Cluster, pod: Pod, first: Endpoint, others: Sequence[Endpoint]
) -> Sequence[Endpoint]:
    """Return the NICs that Kube-OVN sets up. Multus can replace the first, or another CNI can provide it."""
    if first.lsp or first.host_network:
        return first, *others
    providers = requested_providers(current_model(cluster), pod)
    if DEFAULT_PROVIDER in providers and not first.ips:
        return first, *others
    awaited = [replace(first, provider=name) for name in providers if has_port(name) and not first.ips]
    return others or awaited or [first]


def _why_not_in_ovn(nic: Endpoint) -> str:
    """Return why a NIC is not meant to have a logical port; "" if it is."""
    if nic.host_network:
        return nic.why_untraceable or tr("it uses the network of its node (hostNetwork)")
    if nic.phase in ENDED_PHASES or (nic.ips and not nic.lsp):
        return nic.why_untraceable or tr("it is being deleted")
    return ""


def _with_port(pod: Pod, nic: Endpoint) -> Endpoint:
    """Return a NIC with the name that its logical port has, or will get."""
    if nic.lsp:
        return nic
    return replace(nic, lsp=logical_port(pod.vm or nic.name, nic.namespace, nic.provider))


def brief_step(step: Finding) -> Finding:
    """Return a missing step in the few words of a row. There, one that is not about the network is a note."""
    is_note = isinstance(step.fault, Unscheduled | NotStarted)
    return in_brief(replace(step, severity=Severity.INFO) if is_note else step)


def with_effect(state: Finding) -> Finding:
    """Return the state of a row with its effect first, if it cuts the pod off: a narrow column shows only the start."""
    fault = state.fault
    if not (state.severity is Severity.CRITICAL and isinstance(fault, _CUT_OFF) and fault.is_like(*_CUT_OFF)):
        return state
    if isinstance(fault, PluggedByOther) or fault.subject.name.startswith("node/"):  # it has another network
        return state
    return replace(state, title=tr("no network: {cause}", cause=state.title))


def headline(nic: Endpoint, verdict: str, cause: Finding) -> str:
    """Return a verdict on a pod with its cause, unless that would name the pod again or need a second colon."""
    reason = brief_step(cause).title
    if ": " not in english(reason) and nic.key not in reason:
        return tr("{name}: {text}", name=verdict, text=reason)
    sentence = tr("{text}.", text=verdict)
    can_follow = english(cause.title)[:1].isupper() and nic.key not in cause.title
    return join(" ", (sentence, cause.title)) if can_follow else sentence


def failure_headline(nic: Endpoint, cause: Finding) -> str:
    """Return that a pod has no network, or that this is unknown. If only an attached NIC has none, that is named."""
    nic = next((other for other in nic.attached if other.key == cause.object), nic)
    if cause.severity is Severity.UNKNOWN:
        return headline(nic, tr("The network of {pod} could not be checked", pod=nic.key), cause)
    if isinstance(cause.fault, PluggedByOther):
        return headline(nic, tr("{pod} is not connected to OVN", pod=nic.key), cause)
    return headline(nic, tr("{pod} has no network", pod=nic.key), cause)


def _unreadable_step(pod: Pod, error: KoError) -> Finding:
    """Return a step that could not be read. It is unknown, unless the error explains why the pod has no address.

    A running pod keeps its network while the databases, or the container of Open vSwitch, cannot be read.
    """
    is_cause = isinstance(error, OvsNotReadyError) and not pod.ip
    severity = Severity.CRITICAL if is_cause else Severity.UNKNOWN
    return Finding.of(StepUnread(error.what, error.next_step, severity))


def _steps(
    cluster: Cluster, pod: Pod, nics: Sequence[Endpoint], *, ahead: bool
) -> Iterator[tuple[str, Finding]]:
    """Yield each step with the component that is responsible for it. Unless ``ahead``, it is read when it is needed."""
    readers = list(_step_readers(cluster, pod, nics))
    if ahead and cluster.live and nics[0].node:
        readers = [(component, cluster.pool.submit(read).result) for component, read in readers]
    for component, read in readers:
        yield from ((component, step) for step in findings_of(read))


def _step_readers(cluster: Cluster, pod: Pod, nics: Sequence[Endpoint]) -> Iterator[tuple[str, _StepReader]]:
    yield "", lambda: [_scheduling_step(cluster, pod, nics[0])]
    for nic in nics:
        yield CONTROLLER, partial(_subnet_steps, cluster, pod, nic)
        yield CONTROLLER, partial(_port_steps, cluster, pod, nic)
        yield CONTROLLER, partial(_written_steps, cluster, pod, nic)
        yield "", partial(_address_steps, cluster, nic)
    for nic in nics:
        yield CNI, partial(_connection_steps, cluster, nic)
    yield CNI, lambda: [Finding.of(_started_step(cluster, pod))]


def _started_step(cluster: Cluster, pod: Pod) -> Fault:
    if pod.ip:
        return Started(pod.node, pod.ip, ", ".join(pod.ips) or pod.ip)
    event = last_kubelet_event(cluster, pod)
    if event and event.reason == PULLING:
        return PullsImage(pod.node, pod.ip, tr("created; the kubelet is pulling an image"))
    return NoPodIp(pod.node, pod.namespace, pod.name)


def _address_steps(cluster: Cluster, nic: Endpoint) -> list[Finding]:
    model = current_model(cluster)
    return [finding_of(problem, model.namespace) for problem in unusable_addresses(model, nic)]


def _scheduling_step(cluster: Cluster, pod: Pod, nic: Endpoint) -> Finding:
    if not nic.node:
        scheduled = pod.condition("PodScheduled")
        fault = Unscheduled(nic.name, nic.namespace, scheduled.message if scheduled else "")
        return Finding.of(fault, Brief(fault.text("brief")))
    try:
        node = Node(cluster.source.get(NODES, "", nic.node))
    except NotFoundError:
        return Finding.of(NoSuchNode(nic.node))
    if node.is_ready or pod.ip:  # a pod that runs keeps its network without the kubelet
        return Finding.of(Scheduled(nic.node))
    return pod_finding(not_ready(NodeSubject.named(nic.node), node.condition("Ready")), cluster.namespace)


def _annotations(pod: Pod, nic: Endpoint) -> dict[str, str]:
    """Return the annotations with which the controller marks a NIC as done."""
    return {
        f"{nic.provider}.kubernetes.io/{name}": pod.ovn_annotation(name, nic.provider)
        for name in ("allocated", "routed")
    }


def _port_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> list[Finding]:
    ports = cluster.rows("nb", "Logical_Switch_Port", ("name", "enabled"), where=(f'name="{nic.lsp}"',)).value
    if ports:
        return [Finding.of(PortFound(nic.key, nic.lsp))]
    variant = NotInNorthbound if any(_annotations(pod, nic).values()) else NotHandled
    written = (
        step for step in read_or((), _written_steps, cluster, pod, nic) if step.severity is Severity.OK
    )
    return [*written, pod_finding(variant(Nic.of(nic)), cluster.namespace)]


def _written_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> list[Finding]:
    ip_objects = cluster.source.list(IPS, field_selector=f"metadata.name={nic.lsp}").items
    written = {f"ips.kubeovn.io/{nic.lsp}": ip_objects, **_annotations(pod, nic)}
    steps = [
        Finding.of((done if value else Unwritten)(name, nic.key, cluster.namespace))
        for done, (name, value) in zip((IpWritten, Allocated, Routed), written.items(), strict=True)
    ]
    return sorted(steps, key=lambda step: step.severity is not Severity.OK)


def _subnet_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> list[Finding]:
    model = current_model(cluster)
    if problem := lacking_subnet(model, PendingPod.of(pod), pod, nic.provider):
        return [finding_of(problem, model.namespace)]
    names = ",".join(subnet_names(model, pod, nic.provider))
    return [Finding.of(SubnetFound(names, f"{nic.provider}.kubernetes.io/logical_switch"))]


def _connection_steps(cluster: Cluster, nic: Endpoint) -> list[Finding]:
    """Return the problem that cuts a NIC off from OVN, or else its interface and its binding. Raises KoError."""
    model = current_model(cluster)
    subject = Nic.of(nic)
    result = check_subjects(model, [subject])
    for problem in result.by_subject.get(subject, ()):
        if isinstance(problem, _CUT_OFF):
            cause = None if problem.outlasts_cause else result.causes.get(problem)
            return [_failed_step(model, nic, cause or problem)]
    if result.crashes:
        return [*result.crashes]
    for problem in result.problems:
        if isinstance(problem, DatabaseUnreachable):  # the interface cannot be read, but may still work
            return [replace(pod_finding(problem, model.namespace), severity=Severity.UNKNOWN)]
    for error in result.unread.get(subject, ()):
        if error.cause is not None and error.source != INSIDE_PODS:
            raise error.cause
    interface = bridge(model, nic.node).by_port.get(nic.lsp) if model.may_query(nic.node) else None
    steps = [Finding.of(InterfaceFound(interface.name))] if interface else []
    return [*steps, Finding.of(Bound(nic.lsp, nic.node))]


def _failed_step(model: Model, nic: Endpoint, problem: Problem) -> Finding:
    finding = pod_finding(problem, model.namespace)
    if type(problem) is Unplugged:  # all steps before this one are done
        finding = replace(finding, next_step=tr("Recreate the pod ({interrupts_pod})."))
    if isinstance(problem, Unplugged) and not problem.error and (time := _release_time(model.cluster, nic)):
        return replace(finding, evidence=tr("ovn-controller released the port at {time}", time=time))
    return finding


def _release_time(cluster: Cluster, nic: Endpoint) -> str:
    """Return when ovn-controller logged that it released a NIC's port, if it has not claimed it since; otherwise ""."""
    event = rf"(\S+)T([\d:]+)\S*Z\|.*\|(Claiming|Releasing) lport {re.escape(nic.lsp)} "
    events = re.findall(event, "\n".join(line.text for line in log_tail(cluster, cluster.ovs(nic.node))))
    if not events:
        return ""
    day, time, action = events[-1]
    return f"{day} {time}" if action == "Releasing" else ""


def _explained(
    cluster: Cluster, pod: Pod, component: str, step: Finding, messages: ComponentMessages
) -> list[Finding]:
    """Return a missing step or its cause, and whether its component runs."""
    if component == CNI and (event := waits_for_kubelet(cluster, pod)) is not None:
        nic = Nic.of(nics_of_pod(pod)[0])
        problem = StartFailed(nic, event.reason, event.message, pod.namespace, pod.name)
        return [replace(pod_finding(problem, cluster.namespace), severity=Severity.WARNING)]
    steps = [step]
    model = current_model(cluster)
    if isinstance(step.fault, Missing) and (loss := read_or([], _database_loss, model, pod, messages)):
        steps = loss
    elif isinstance(step.fault, _REFUSABLE_STEPS) and not _is_set_up(pod, step):
        steps = read_or([], _refusal_steps, model, pod, messages.errors) or steps
    elif step.fault.is_like(*_PLUGIN_STEPS) and not pod.ip:
        steps = [read_or(None, _plugin_step, model, pod, messages) or step]
    elif step.fault.is_like(Unbound):
        problems = read_or((), list, unusable_providers(model, PendingPod.of(pod), pod))
        steps = [finding_of(problem, model.namespace) for problem in problems] or steps
    try:
        notes = list(_component_down(cluster, component, messages.replicas))
    except KoError as error:
        return [*steps, _unreadable_step(pod, error)]
    if notes and not pod.ip and (steps == [step] or isinstance(steps[0].fault, Refused | PluginFails)):
        steps = [notes[0], caused_by(replace(steps[0], next_step=""), notes.pop())]
    return [*steps, *notes]


def _database_loss(model: Model, pod: Pod, messages: ComponentMessages) -> list[Finding]:
    """Return that the NB database is empty. It is read only if a port or a switch has gone. Raises KoError."""
    subjects = NorthboundRows.all(model) if pod.ip or "not found logical" in messages.failure else ()
    return [finding_of(loss, model.namespace) for rows in subjects for loss in check_contents(model, rows)]


def _refusal_steps(model: Model, pod: Pod, errors: Sequence[str]) -> list[Finding]:
    """Return why the controller refuses a pod and, if addresses are scarce, who has them. Raises UnreadError."""
    refusal = find_refusal(model, PendingPod.of(pod), pod, *errors)
    if refusal is None:
        return []
    if type(refusal) in (SubnetFull, FullPool) or (
        type(refusal) is RefusedByIpam and NO_ADDRESS in errors[0]
    ):
        with suppress(UnreadError):
            return explain_shortage(model, refusal, awaited_subnets(model, pod))
    return [finding_of(refusal, model.namespace)]


def _plugin_step(model: Model, pod: Pod, messages: ComponentMessages) -> Finding | None:
    """Return the step at which the CNI plugin fails; None if that is not known. Raises KoError."""
    problem = next(iter(check_plugin(model, PendingPod.of(pod), pod)), None)
    if problem and not isinstance(problem, SetupFailed):
        return finding_of(problem, model.namespace)
    error = problem.error if isinstance(problem, SetupFailed) else messages.last_error
    if step := read_or(None, failed_gateway_check, model, pod, error):
        return step
    return Finding.of(PluginFails(error, _advice_for_error(pod, error))) if error else None


def _is_set_up(pod: Pod, step: Finding) -> bool:
    """Return whether the controller had finished the pod, so that its errors are older than what is missing now."""
    return isinstance(step.fault, Missing) and bool(pod.ovn_annotation("routed")) and bool(pod.ip)


def _advice_for_error(pod: Pod, line: str) -> str:
    """Return the advice for an error of the CNI plugin. A new pod would run into a known one as well."""
    if line.startswith("plugin type=") and "kube-ovn" not in line:
        return tr("Check the plugin that this error names.")
    message = parse_line(line) or kube_ovn_message(line)
    if message is None or message.weight == "info" or not message.next_step or "why" in message.values:
        return tr(NeverPlugged.advice, node=pod.node)
    return message.next_step


def _component_down(cluster: Cluster, component: str, replicas: Sequence[Pod]) -> Iterator[Finding]:
    if not any(replica.is_ready for replica in replicas):
        why = next(filter(None, (why_not_running(replica.raw) for replica in replicas)), "")
        finding = Finding.of(ComponentDown(component, why, cluster.namespace))
        yield with_pod_log(current_model(cluster), finding, component, replicas)
