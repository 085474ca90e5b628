"""Find out why a pod has no network: check each step from the pod to its interface, up to the first that is missing.

Sources: kube-ovn pkg/controller/pod.go (address, port, IP object and annotations, in this order) and
pkg/daemon/handler.go (the interface); ovn-sb(5), Port_Binding.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import ENDED_PHASES, Endpoint, logical_port
from ko_tui.backend.access.cluster.pods import CNI, CONTROLLER, OvsNotReadyError, why_not_running
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.access.source import NAMESPACES, NODES, PODS, SUBNETS, NotFoundError
from ko_tui.backend.commands.inventory.pod_requests import find_refusal, unusable_addresses
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.crashes import (
    Crash,
    findings_of,
    run_check,
)
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Report, Severity, make_finding
from ko_tui.backend.model.findings import in_brief, is_of_problem, pod_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.nodes import bridge
from ko_tui.backend.model.pods import INSIDE_PODS
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.state.pod_events import last_kubelet_event, waits_for_kubelet
from ko_tui.backend.model.state.pod_messages import ComponentMessages, log_tail
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.binding import Misplaced, Unbound, Unplugged
from ko_tui.backend.network.ports.interface import InterfaceDown, InterfaceLost, NotUp
from ko_tui.backend.network.ports.rows import Disabled, Missing
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.catalog import has_text
from ko_tui.errors import KoError
from ko_tui.i18n import english, join, tr
from ko_tui.ovn.explain.logs import kube_ovn_message, parse_line

IPS = IP.resource
_REFUSABLE_STEPS = ("port.missing", "pod.written")
_BLAMED_SUBNET_FACTS = {"pod.parent": "subnet", "subnet.full": "name"}  # by the key of a cause
_CUT_OFF = (Missing, Disabled, Unbound, Misplaced, InterfaceDown, InterfaceLost, NotUp)
_StepReader = Callable[[], list[Finding]]


def pod_network(cluster: Cluster, nic: Endpoint, *other_nics: Endpoint, ahead: bool = False) -> Report:
    """Return the steps to a pod's network that are done, and the first that is not. Raises ClusterError.

    If the controller refuses the pod, its reason replaces the missing step. Either is followed by the last line about
    the pod in the log of the component that is responsible. With ``ahead``, all steps are read at once: that is
    faster, but also reads those after a missing one.
    """
    pod = Pod(cluster.source.get(PODS, nic.namespace, nic.name))
    if why := _why_not_in_ovn(nic):
        return Report(nic.key, [make_finding("pod.outside", name=nic.key, why=why)])
    done: dict[Finding, Finding] = {}  # by the step without its facts: some are the same for every NIC
    messages = {component: ComponentMessages(cluster, component, pod) for component in (CONTROLLER, CNI)}
    try:
        for component, step in _steps(cluster, pod, (_with_port(pod, nic), *other_nics), ahead=ahead):
            if step.severity is not Severity.OK:
                failed = [step]
                if component and not isinstance(step, Crash):
                    explained = run_check(_explained, cluster, pod, component, step, messages[component])
                    failed = [step, explained] if isinstance(explained, Crash) else explained
                cause = _rated_for_pod(failed[0])
                return Report(
                    failure_headline(nic, cause),
                    [*_without_blamed_subnet(done.values(), cause), cause, *failed[1:]],
                )
            done.setdefault(replace(step, facts={}), step)
    except KoError as error:
        step = _unreadable_step(pod, error)
        return Report(failure_headline(nic, step), [*done.values(), step])
    return Report(tr("{pod} has a network. All steps are done:", pod=nic.key), list(done.values()))


def _rated_for_pod(cause: Finding) -> Finding:
    """Return why a pod has no network as critical, even if it is only a warning for the cluster."""
    if cause.key == "pod.not_started":  # not a network fault
        return cause
    return replace(cause, severity=Severity.CRITICAL) if cause.severity is Severity.WARNING else cause


def _without_blamed_subnet(done: Iterable[Finding], cause: Finding) -> list[Finding]:
    """Return the steps that are done, without that of a subnet which exists but is the cause."""
    fact = _BLAMED_SUBNET_FACTS.get(cause.key)
    blamed = _names(cause.facts[fact]) if fact else set()
    return [
        step for step in done if step.key != "pod.subnet" or blamed.isdisjoint(_names(step.facts["name"]))
    ]


def _names(text: str) -> set[str]:
    return {name.strip() for name in text.split(",")}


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
    vms = (owner.name for owner in pod.metadata.owner_references if owner.kind == "VirtualMachineInstance")
    return replace(nic, lsp=logical_port(next(vms, nic.name), nic.namespace, nic.provider))


def brief_step(step: Finding) -> Finding:
    """Return a missing step in the few words of a row, if it has such a form."""
    if not is_of_problem(step) and has_text(f"checks.{step.key}.brief.title"):
        return make_finding(step.key, "brief", **step.facts)
    return in_brief(step)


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
    return headline(nic, tr("{pod} has no network", pod=nic.key), cause)


def _unreadable_step(pod: Pod, error: KoError) -> Finding:
    """Return a step that could not be read. It is unknown, unless the error explains why the pod has no address.

    A running pod keeps its network while the databases, or the container of Open vSwitch, cannot be read.
    """
    is_cause = isinstance(error, OvsNotReadyError) and not pod.ip
    return make_finding("pod.part", "" if is_cause else "unknown", why=error.what, advice=error.next_step)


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
        yield CONTROLLER, partial(_as_list, _subnet_step, cluster, nic)
        yield CONTROLLER, partial(_port_steps, cluster, pod, nic)
        yield CONTROLLER, partial(_written_steps, cluster, pod, nic)
        yield "", partial(_address_steps, cluster, pod, nic)
    for nic in nics:
        yield CNI, partial(_connection_steps, cluster, nic)
    yield (
        CNI,
        lambda: [make_finding("pod.started", "ok" if pod.ip else "", node=nics[0].node, address=pod.ip)],
    )


def _as_list(read: Callable[[Cluster, Endpoint], Finding], cluster: Cluster, nic: Endpoint) -> list[Finding]:
    return [read(cluster, nic)]


def _subnets(cluster: Cluster) -> list[Subnet]:
    return [Subnet(item) for item in cluster.objects(SUBNETS)]


def _address_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> list[Finding]:
    return list(unusable_addresses(cluster, pod, nic.provider, _subnets(cluster)))


def _scheduling_step(cluster: Cluster, pod: Pod, nic: Endpoint) -> Finding:
    if not nic.node:
        scheduled = pod.condition("PodScheduled")
        return make_finding(
            "pod.node", name=nic.name, namespace=nic.namespace, why=scheduled.message if scheduled else ""
        )
    try:
        node = Node(cluster.source.get(NODES, "", nic.node))
    except NotFoundError:
        return make_finding("pod.missing_node", node=nic.node)
    if node.is_ready or pod.ip:  # a pod that runs keeps its network without the kubelet
        return make_finding("pod.node", "ok", node=nic.node)
    ready = node.condition("Ready")
    return pod_finding(
        NotReady(NodeSubject.named(nic.node), ready.message if ready else ""), cluster.namespace
    )


def _annotations(pod: Pod, nic: Endpoint) -> dict[str, str]:
    """Return the annotations with which the controller marks a NIC as done."""
    return {
        f"{nic.provider}.kubernetes.io/{name}": pod.ovn_annotation(name, nic.provider)
        for name in ("allocated", "routed")
    }


def _port_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> list[Finding]:
    ports = cluster.rows("nb", "Logical_Switch_Port", ("name", "enabled"), where=(f'name="{nic.lsp}"',)).value
    missing = "" if any(_annotations(pod, nic).values()) else "unhandled"
    return [make_finding("port.missing", "ok" if ports else missing, name=nic.key, seen=nic.lsp)]


def _written_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> list[Finding]:
    ip_objects = cluster.source.list(IPS, field_selector=f"metadata.name={nic.lsp}").items
    written = {f"ips.kubeovn.io/{nic.lsp}": ip_objects, **_annotations(pod, nic)}
    return [_written_step(cluster, nic, name, exists=bool(value)) for name, value in written.items()]


def _written_step(cluster: Cluster, nic: Endpoint, name: str, *, exists: bool) -> Finding:
    annotation = name.partition(".kubernetes.io/")[2]
    cases = ("ok", annotation) if exists else ()
    return make_finding("pod.written", *cases, name=name, pod=nic.key, namespace=cluster.namespace)


def _subnet_step(cluster: Cluster, nic: Endpoint) -> Finding:
    """Return the step that checks that a NIC has a subnet to get its address from."""
    subnets = _subnets(cluster)
    annotation = f"{nic.provider}.kubernetes.io/logical_switch"
    names = nic.switch or cluster.source.get(NAMESPACES, "", nic.namespace).annotations.get(annotation, "")
    if names:
        exists = any(subnet.name in names.split(",") for subnet in subnets)
        return make_finding("pod.subnet", "ok" if exists else "missing", name=names, annotation=annotation)
    own = [subnet.name for subnet in subnets if subnet.provider == nic.provider != DEFAULT_PROVIDER]
    if own:
        return make_finding("pod.subnet", "ok", name=", ".join(own))
    return make_finding("pod.subnet", namespace=nic.namespace)


def _connection_steps(cluster: Cluster, nic: Endpoint) -> list[Finding]:
    """Return the problem that cuts a NIC off from OVN, or else its interface and its binding. Raises KoError."""
    model = current_model(cluster)
    subject = Nic.of(nic)
    result = check_subjects(model, [subject])
    for problem in result.by_subject.get(subject, ()):
        if isinstance(problem, _CUT_OFF):
            return [_failed_step(model, nic, result.causes.get(problem, problem))]
    if result.crashes:
        return [*result.crashes]
    for error in result.unread.get(subject, ()):
        if error.cause is not None and error.source != INSIDE_PODS:
            raise error.cause
    interface = bridge(model, nic.node).by_port.get(nic.lsp) if model.may_query(nic.node) else None
    steps = [make_finding("pod.interface", name=interface.name)] if interface else []
    return [*steps, make_finding("pod.binding", port=nic.lsp, node=nic.node)]


def _failed_step(model: Model, nic: Endpoint, problem: Problem) -> Finding:
    finding = pod_finding(problem, model.namespace)
    if type(problem) is Unplugged:  # all steps before this one are done
        finding = replace(finding, next_step=tr("Recreate the pod."))
    if isinstance(problem, Unplugged) and not problem.error and (time := _release_time(model.cluster, nic)):
        return replace(finding, evidence=tr("ovn-controller released the port at {time}", time=time))
    return finding


def _release_time(cluster: Cluster, nic: Endpoint) -> str:
    """Return when ovn-controller logged that it released a NIC's port, if it has not claimed it since; otherwise ""."""
    event = rf"(\S+)T([\d:]+)\S*Z\|.*\|(Claiming|Releasing) lport {re.escape(nic.lsp)} "
    events = re.findall(event, log_tail(cluster, cluster.ovs(nic.node)))
    if not events:
        return ""
    day, time, action = events[-1]
    return f"{day} {time}" if action == "Releasing" else ""


def _explained(
    cluster: Cluster, pod: Pod, component: str, step: Finding, messages: ComponentMessages
) -> list[Finding]:
    """Return a missing step or its cause, then whether its component runs, and what that last reported."""
    if component == CNI and (event := waits_for_kubelet(cluster, pod)) is not None:
        facts = {
            "reason": event.reason,
            "message": event.message,
            "namespace": pod.namespace,
            "name": pod.name,
        }
        return [make_finding("pod.not_started", **facts)]
    if step.key in _REFUSABLE_STEPS and not _is_set_up(pod, step):
        step = find_refusal(cluster, pod, messages.failure, messages.subnet_failure) or step
    elif component == CNI and not pod.ip:
        step = _with_advice_of_error(step, messages.last_line or _plugin_error(cluster, pod))
    try:
        notes = list(_component_down(cluster, component, messages.replicas))
    except KoError as error:
        return [step, _unreadable_step(pod, error)]
    return [step, *notes, *_last_message(cluster, pod, component, messages)]


def _last_message(
    cluster: Cluster, pod: Pod, component: str, messages: ComponentMessages
) -> Iterator[Finding]:
    if messages.last_line:
        yield make_finding("pod.log", name=component, line=messages.last_line)
    elif messages.event:
        yield make_finding("pod.log", "event", line=messages.event)
    elif not pod.ip and (event := last_kubelet_event(cluster, pod)) is not None:
        yield make_finding("pod.log", "kubelet", line=": ".join(filter(None, (event.reason, event.message))))


def _plugin_error(cluster: Cluster, pod: Pod) -> str:
    """Return the error of the CNI plugin in the kubelet's last event about a pod, or ""."""
    event = last_kubelet_event(cluster, pod)
    return Event(event).plugin_error if event else ""


def _is_set_up(pod: Pod, step: Finding) -> bool:
    """Return whether the controller had finished the pod, so that its errors are older than what is missing now."""
    return step.key == "port.missing" and bool(pod.ovn_annotation("routed")) and bool(pod.ip)


def _with_advice_of_error(step: Finding, line: str) -> Finding:
    """Return a step with the meaning and the advice of a known error, which a new pod would run into as well."""
    message = parse_line(line) or kube_ovn_message(line)
    if message is None or message.weight == "info" or not message.next_step or "why" in message.values:
        return step
    return replace(step, effect=message.meaning, next_step=message.next_step)


def _component_down(cluster: Cluster, component: str, replicas: Sequence[Pod]) -> Iterator[Finding]:
    if not any(replica.is_ready for replica in replicas):
        why = next(filter(None, (why_not_running(replica.raw) for replica in replicas)), "")
        yield make_finding("pod.component", name=component, why=why, namespace=cluster.namespace)
