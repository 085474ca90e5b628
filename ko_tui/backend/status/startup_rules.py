"""Rules for the pods of Kube-OVN that do not start or keep restarting: the cause, and what follows from it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.cluster.pods import CENTRAL, CNI, CONTROLLER
from ko_tui.backend.finding import Finding, caused_by, make_finding
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.status.model import ComponentHealth, FailedPod, Health
from ko_tui.i18n import join, tr

MAX_QUOTED = 300  # characters of a log line or an event
_OVS = "ovs-ovn"
_ON_EACH_NODE = (_OVS, CNI)
# The findings that follow if a component is down on their pod or nodes, or as a whole.
_EFFECTS = {
    CENTRAL: (
        "database.silent",
        "raft.no_quorum",
        "raft.stale_member",
        "northd.silent",
        "northd.none",
        "endpoint.count",
        "label.dead_pod",
    ),
    _OVS: ("chassis.missing", "chassis.silent", "chassis.disconnected"),
    CNI: ("chassis.missing",),  # it sets the tunnel address
}
_EFFECTS_OF_UNREADY = ("endpoint.count", "label.dead_pod")  # of an ovn-central that runs
_EFFECTS_OF_OUTAGE = {
    CENTRAL: ("controller.blind", "controller.pods_wait"),
    CONTROLLER: ("controller.blind", "controller.pods_wait", "node.no_port"),
}


def check_failed_pods(health: Health) -> Iterator[Finding]:
    """Yield a finding for each component and cause. One that only waits for another is its consequence."""
    groups: dict[tuple[str, str, str], list[FailedPod]] = {}
    for pod in health.failed_pods:
        groups.setdefault((pod.component, pod.failure, pod.message_key), []).append(pod)
    findings = {pod.name: _finding(health, pods) for pods in groups.values() for pod in pods}
    for first, *_ in groups.values():
        finding = findings[first.name]
        root = findings[_first_to_fail(health, first).name]
        yield finding if root == finding else caused_by(finding, root)


def _first_to_fail(health: Health, pod: FailedPod) -> FailedPod:
    """Return the pod at the start of the chain that ``pod`` waits for, which may be itself."""
    chain = [pod]
    while needed := next((other for other in _needed_pods(health, chain[-1]) if other not in chain), None):
        chain.append(needed)
    return chain[-1]


def _needed_pods(health: Health, pod: FailedPod) -> Iterator[FailedPod]:
    """Yield the failed pods whose failure leads to the last message of ``pod``."""
    for component in pod.needs:
        for other in health.failed_pods:
            if other.component != component or not (other.is_down or other.has_cause):
                continue
            if component == pod.component and other.needs:
                continue  # members that wait for each other
            if other.node == pod.node if component in _ON_EACH_NODE else _has_outage(health, component):
                yield other


def _has_outage(health: Health, name: str) -> bool:
    """Return whether a component with replicas does not work at all."""
    if name == CENTRAL and not (health.has_leader("nb") and health.has_leader("sb")):
        return True
    return any(component.name == name and not component.available for component in health.components)


def _finding(health: Health, pods: Sequence[FailedPod]) -> Finding:
    pod = pods[0]
    component = next((entry for entry in health.components if entry.name == pod.component), None)
    message = pod.ending.message if pod.ending and not pod.is_out_of_memory else None
    return make_finding(
        f"component.{pod.component}",
        *_impact(health, component, pod),
        "failed",
        pod.failure,
        "memory" if pod.is_out_of_memory else "",
        "known" if message else "",
        about=pod.name,
        name=pod.component,
        available=component.available if component else 0,
        wanted=component.wanted if component else len(pods),
        namespace=pod.namespace,
        pod=pod.name,
        node=pod.node,
        container=pod.container,
        failure=pod.failure,
        message=pod.message_key,
        line=pod.ending.line[:MAX_QUOTED] if pod.ending else "",
        objects=[other.name for other in pods],
        where=join_first([other.node or other.name for other in pods], ", "),
        # join() marks the option as finished text, so that it is not quoted in the command.
        before=join(" ", ["", "--previous"]) if pod.is_previous else "",
        step=message.next_step if message else "",
        seen=join(" ", _evidence(pod)),
    )


def _impact(health: Health, component: ComponentHealth | None, pod: FailedPod) -> list[str]:
    if component is None:
        return []
    if not component.available:
        return ["none"]
    is_replica = pod.component in (CENTRAL, CONTROLLER) and component.lacks_pods
    return ["spare"] if is_replica and not _has_outage(health, pod.component) else []


def _evidence(pod: FailedPod) -> Iterator[str]:
    """Yield the cause if it is known, the state of the container, and what the kubelet and the log show."""
    ending = pod.ending
    if pod.is_out_of_memory:
        yield tr("It ran out of memory.")
    elif ending and ending.message:
        yield ending.message.cause
        if ending.unreached:
            yield tr("No response from {addresses}.", addresses=", ".join(ending.unreached))
    name = f"{pod.name}[{pod.container}]" if pod.container else pod.name
    yield tr("{pod}: {state}.", pod=name, state=pod.state)
    if pod.event:
        yield tr("Kubernetes: {text}", text=_quoted(pod.event))
    if pod.unread:
        yield tr("Its log could not be read: {why}", why=pod.unread)
    elif ending and pod.failure != "not_created" and not (ending.message and ending.line in pod.event):
        line = _quoted(ending.line)
        yield tr("Log: {line}", line=line) if ending.message else tr("Last log line: {line}", line=line)


def _quoted(text: str) -> str:
    """Return a text on one line. Of a long one, the start and the end are kept: an error ends with its cause."""
    text = " ".join(text.split())
    half = MAX_QUOTED // 2
    return text if len(text) <= MAX_QUOTED else f"{text[:half]} ... {text[-half:]}"


def with_failed_causes(health: Health, findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings, with those that follow from a failed pod as consequences of the first to fail."""
    failed = [pod for pod in health.failed_pods if pod.is_down or pod.has_cause]
    roots = {
        name: finding
        for finding in findings
        if "failure" in finding.facts
        for name in finding.facts["objects"]
    }

    def linked(finding: Finding) -> Finding:
        pod = next((pod for pod in failed if _follows_from(health, finding, pod)), None)
        return caused_by(finding, roots[_first_to_fail(health, pod).name]) if pod else finding

    return list(map(linked, findings))


def _follows_from(health: Health, finding: Finding, pod: FailedPod) -> bool:
    if finding.key in _EFFECTS_OF_OUTAGE.get(pod.component, ()):
        return _has_outage(health, pod.component)
    siblings = [other for other in health.failed_pods if other.component == pod.component]
    if pod.component == CNI and finding.key == "node.not_ready":
        # The kubelet reports "container runtime network not ready" until the plugin is installed.
        nodes = {other.node for other in siblings}
        return all(node in nodes and "network" in why.lower() for node, why in health.not_ready.items())
    if finding.key not in _EFFECTS.get(pod.component, ()):
        return False
    if pod.component == CENTRAL:
        is_unready = pod.failure == "not_ready" and finding.key in _EFFECTS_OF_UNREADY
        return (pod.is_down or is_unready) and (
            finding.facts.get("pod") == pod.name or _has_outage(health, CENTRAL)
        )
    return {other.node for other in siblings}.issuperset(finding.facts["objects"])
