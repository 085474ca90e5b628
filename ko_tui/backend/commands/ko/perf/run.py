"""Measure latency and throughput between two nodes, and the recovery from a lost leader (``kubectl ko perf``).

A run creates four pods and a Service, and saturates the network between the nodes.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import NODES, PODS, SERVICES, Cancel, ExecCancelledError, JsonObject, PodRef
from ko_tui.backend.commands.ko.perf.failover import ROLES, measure_recovery
from ko_tui.backend.commands.ko.perf.model import (
    OnSection,
    PerfResult,
    PerfSection,
    is_multicast,
)
from ko_tui.backend.commands.ko.perf.plan import PerfPlan
from ko_tui.backend.commands.ko.perf.tools import (
    IPERF3_PORT,
    MULTICAST_GROUP,
    QPERF_DATA_PORT,
    QPERF_PORT,
    Meter,
    parse_device,
)
from ko_tui.backend.commands.rollout import Waiter
from ko_tui.backend.commands.temporary.manifests import CONTAINER, pod_manifest
from ko_tui.backend.commands.temporary.pods import wait_for_pods
from ko_tui.backend.commands.temporary.run import TemporaryObjects, require_write_access
from ko_tui.backend.model.finding import OnText
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr

READY_SECONDS = 300.0
POD_LIFE_SECONDS = 3600  # The pods end by themselves if ko-tui cannot remove them.
_SERVER_COMMAND = ("sh", "-c", "qperf & exec iperf3 -s")
_ROLE_LABEL = "ko-tui/perf"
_HOSTNAME_LABEL = "kubernetes.io/hostname"


def run_perf(
    cluster: Cluster,
    plan: PerfPlan,
    *,
    on_text: OnText,
    on_row: OnSection,
    cancel: Cancel,
    ready_seconds: float = READY_SECONDS,
) -> PerfResult:
    """Run a confirmed plan. The created objects are removed in any case. Needs --allow-write.

    An error ends the run and becomes the ``problem`` of the result. The pods may take ``ready_seconds`` to start.
    """
    require_write_access(
        cluster, tr("perf creates pods in the cluster") if plan.parts else tr("perf kills leaders")
    )
    result = PerfResult(plan.image, plan.client, plan.server)
    if plan.parts:
        limit = ready_seconds + 2.0 * plan.total_seconds + 120
        objects = TemporaryObjects(cluster, "perf", seconds=limit, on_text=on_text)
        with _recording_error(result), objects:
            _measure_traffic(plan, objects, result, on_row, Waiter(cluster, ready_seconds, cancel, on_text))
        result.left = objects.left
    if plan.kill_leaders and not result.problem:
        with _recording_error(result):
            for role in ROLES:
                result.recoveries.append(measure_recovery(cluster, role, on_text=on_text, cancel=cancel))
                if result.recoveries[-1].problem:
                    break
    return result


@contextmanager
def _recording_error(result: PerfResult) -> Iterator[None]:
    try:
        yield
    except KoError as error:
        result.problem = f"{error.title}: {error.what}"


def _measure_traffic(
    plan: PerfPlan, objects: TemporaryObjects, result: PerfResult, on_row: OnSection, waiter: Waiter
) -> None:
    """Create the pods and the Service, and add a section to ``result`` for each part of the plan."""
    pods = _create_pods(plan, objects, waiter.cancel)
    service_ip = Service(objects.create(SERVICES, perf_service(objects))).spec.cluster_ip
    addresses = wait_for_pods(waiter, [*pods.values()])
    for part in plan.parts:
        prefix = "host-" if part.startswith("host") else ""
        source = PodRef(plan.namespace, pods[f"{prefix}client"], CONTAINER)
        listener = PodRef(plan.namespace, pods[f"{prefix}server"], CONTAINER)
        target = service_ip if part == "service" else addresses[listener.name]
        meter = Meter(waiter.cluster, source, listener, target, plan.seconds, waiter.cancel)
        if part == "host-multicast":
            meter.address = addresses[source.name]
            meter.device = parse_device(meter.run(listener, "ip -o addr show"), target)
        section = PerfSection(
            part, f"{plan.client} {addresses[source.name]}", MULTICAST_GROUP if is_multicast(part) else target
        )
        result.sections.append(section)
        waiter.on_text(
            tr(
                "{heading}: {source} to {target} on {server}",
                heading=section.title,
                source=section.source,
                target=section.target,
                server=plan.server,
            )
        )
        for size in plan.sizes:
            section.rows.append(meter.row(size, multicast=section.multicast))
            on_row(section, section.rows[-1])


def _create_pods(plan: PerfPlan, objects: TemporaryObjects, cancel: Cancel) -> dict[str, str]:
    """Create the four pods, and return their names by role."""
    nodes = {
        "server": plan.server,
        "client": plan.client,
        "host-server": plan.server,
        "host-client": plan.client,
    }
    names = {}
    for role, node in nodes.items():
        # The scheduler uses the hostname label, which in some clouds differs from the name.
        hostname = objects.cluster.source.get(NODES, "", node).labels.get(_HOSTNAME_LABEL) or node
        names[role] = objects.create(PODS, perf_pod(objects, role, node=hostname, image=plan.image)).name
        if cancel.cancelled:
            raise ExecCancelledError(tr("Cancelled."))
    return names


def perf_pod(objects: TemporaryObjects, role: str, *, node: str, image: str) -> JsonObject:
    """Return the manifest of the pod ``server``, ``client``, ``host-server`` or ``host-client``."""
    is_server = role.endswith("server")
    probe = {"tcpSocket": {"port": IPERF3_PORT}, "periodSeconds": 1}
    pod = pod_manifest(
        objects.name(f"perf-{role}"),
        image,
        _SERVER_COMMAND if is_server else ("sleep", str(POD_LIFE_SECONDS)),
        POD_LIFE_SECONDS,
        container={"readinessProbe": probe} if is_server else None,
        terminationGracePeriodSeconds=1,
        nodeSelector={_HOSTNAME_LABEL: node},
        securityContext={"seccompProfile": {"type": "RuntimeDefault"}},
        hostNetwork=role.startswith("host"),
    )
    pod["metadata"]["labels"] = {_ROLE_LABEL: role}
    return pod


def perf_service(objects: TemporaryObjects) -> JsonObject:
    """Return the manifest of the Service for the pod ``server``."""
    ports = [
        {"name": f"{name}-{protocol.lower()}", "port": port, "targetPort": port, "protocol": protocol}
        for protocol in ("TCP", "UDP")
        for name, port in (("iperf3", IPERF3_PORT), ("qperf", QPERF_PORT), ("qperf-data", QPERF_DATA_PORT))
    ]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": objects.name("perf")},
        "spec": {"selector": {**objects.labels(), _ROLE_LABEL: "server"}, "ports": ports},
    }
