"""``kubectl ko perf``: latency and throughput between two nodes, and the time to recover from a lost leader.

It creates four pods and a Service and fills the network between the nodes, so a person confirms the plan first. Killing
leaders is a separate option.
"""

from __future__ import annotations

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.finding import OnText
from ko_tui.backend.operations.perf.failover import ROLES, measure_recovery
from ko_tui.backend.operations.perf.model import (
    OnSection,
    PerfResult,
    PerfSection,
)
from ko_tui.backend.operations.perf.plan import PerfPlan
from ko_tui.backend.operations.perf.tools import (
    GROUP,
    IPERF3,
    QPERF,
    QPERF_DATA,
    Meter,
    parse_device,
)
from ko_tui.backend.operations.rollout import Waiter
from ko_tui.backend.operations.temporary.manifests import CONTAINER, pod_manifest
from ko_tui.backend.operations.temporary.pods import wait_for_pods
from ko_tui.backend.operations.temporary.run import TemporaryObjects, require_write_access
from ko_tui.backend.source import NODES, PODS, SERVICES, Cancel, ExecCancelled, JsonObject, PodRef
from ko_tui.errors import KoError
from ko_tui.i18n import tr

_SERVE = ("sh", "-c", "qperf & exec iperf3 -s")
_ROLE = "ko-tui/perf"
READY_SECONDS = 300.0
HOUR = 3600  # after which the pods end, if nobody removes them


def run_perf(
    cluster: Connection,
    plan: PerfPlan,
    *,
    on_text: OnText,
    on_row: OnSection,
    cancel: Cancel,
    ready_seconds: float = READY_SECONDS,
) -> PerfResult:
    """Do what the plan says; a person has agreed. What was made is removed whatever happens.

    The result tells what ended it early, and what could not be removed.
    """
    require_write_access(
        cluster,
        tr("perf makes pods in the cluster") if plan.parts else tr("perf kills leaders"),
    )
    result = PerfResult(plan.image, plan.client, plan.server)
    if plan.parts:
        limit = ready_seconds + 2.0 * plan.total_seconds + 120
        objects = TemporaryObjects(cluster, "perf", seconds=limit, on_text=on_text)
        try:
            with objects:
                _measure(plan, objects, result, on_row, Waiter(cluster, ready_seconds, cancel, on_text))
        except KoError as error:
            result.problem = f"{error.title}: {error.what}"
        result.left = objects.left
    if plan.kill_leaders and not result.problem:
        for role in ROLES:
            try:
                recovery = measure_recovery(cluster, role, on_text=on_text, cancel=cancel)
            except KoError as error:
                result.problem = f"{error.title}: {error.what}"
                break
            result.recoveries.append(recovery)
            if recovery.problem:
                break
    return result


def _measure(
    plan: PerfPlan, objects: TemporaryObjects, result: PerfResult, on_row: OnSection, waiting: Waiter
) -> None:
    cluster = waiting.cluster
    cancel = waiting.cancel
    pods: dict[str, str] = {}
    for word in ("server", "client", "host-server", "host-client"):
        node = plan.server if word.endswith("server") else plan.client
        # The scheduler uses the hostname label, which in some clouds differs from the name.
        hostname = cluster.source.get(NODES, "", node).labels.get("kubernetes.io/hostname") or node
        pods[word] = objects.create(PODS, perf_pod(objects, word, node=hostname, image=plan.image)).name
        if cancel.cancelled:
            raise ExecCancelled(tr("It was cancelled."))
    address = str(objects.create(SERVICES, perf_service(objects)).spec.get("clusterIP") or "")
    addresses = wait_for_pods(waiting, [*pods.values()])
    for part in plan.parts:
        prefix = "host-" if part.startswith("host") else ""
        source = PodRef(plan.namespace, pods[f"{prefix}client"], CONTAINER)
        listener = PodRef(plan.namespace, pods[f"{prefix}server"], CONTAINER)
        target = address if part == "service" else addresses[listener.name]
        section = PerfSection(
            part, f"{plan.client} {addresses[source.name]}", GROUP if "multicast" in part else target
        )
        measuring = Meter(cluster, source, listener, target, plan.seconds, cancel)
        if part == "host-multicast":
            devices = measuring.run(listener, "ip -o addr show")
            measuring.address = addresses[source.name]
            measuring.device = parse_device(devices, target)
        result.sections.append(section)
        waiting.on_text(
            tr(
                "{heading}: {source} to {target} on {server}",
                heading=section.title,
                source=section.source,
                target=section.target,
                server=plan.server,
            )
        )
        for size in plan.sizes:
            section.rows.append(measuring.row(size, multicast=section.multicast))
            on_row(section, section.rows[-1])


def perf_pod(objects: TemporaryObjects, word: str, *, node: str, image: str) -> JsonObject:
    """Return the pod ``server`` or ``client``, or for the host network ``host-server`` or ``host-client``."""
    serves = word.endswith("server")
    probe = {"tcpSocket": {"port": IPERF3}, "periodSeconds": 1}
    pod = pod_manifest(
        objects.name(f"perf-{word}"),
        image,
        _SERVE if serves else ("sleep", str(HOUR)),
        HOUR,
        container={"readinessProbe": probe} if serves else None,
        terminationGracePeriodSeconds=1,
        nodeSelector={"kubernetes.io/hostname": node},
        securityContext={"seccompProfile": {"type": "RuntimeDefault"}},
        hostNetwork=word.startswith("host"),
    )
    pod["metadata"]["labels"] = {_ROLE: word}
    return pod


def perf_service(objects: TemporaryObjects) -> JsonObject:
    """Return the Service in front of the server on the pod network."""
    ports = [
        {"name": f"{name}-{protocol.lower()}", "port": port, "targetPort": port, "protocol": protocol}
        for protocol in ("TCP", "UDP")
        for name, port in (("iperf3", IPERF3), ("qperf", QPERF), ("qperf-data", QPERF_DATA))
    ]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": objects.name("perf")},
        "spec": {"selector": {**objects.labels(), _ROLE: "server"}, "ports": ports},
    }
