"""Decide what it means that the southbound database lacks the port of a sender."""

from __future__ import annotations

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import NotTraceableError, missing_port
from ko_tui.backend.cluster.lost_interfaces import is_new
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.source import PODS
from ko_tui.backend.stale_copies import stale_findings
from ko_tui.backend.trace.model import TracePlan
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr


class NoSenderPortError(NotTraceableError):
    """A running pod has no logical port, so none of its packets arrive."""

    title = N_("No logical port")
    exit_code = 1


def sender_port_error(cluster: Cluster, plan: TracePlan) -> NotTraceableError:
    """Return the error for a plan whose first port is missing: NoSenderPortError if that is certainly a fault."""
    source = plan.source
    if source.lsp != plan.packet.inport:
        return missing_port(plan.packet.inport)
    if not needs_port(cluster, source):
        return missing_port(source.lsp, source.key)
    return NoSenderPortError(
        tr("{pod} has no logical port in OVN.", pod=source.key),
        tr("Find the reason: ko-tui why {key}", key=source.key),
    )


def needs_port(cluster: Cluster, nic: Endpoint) -> bool:
    """Return whether the copy must have the port of a NIC: it is current, and the pod neither starts nor ends."""
    if nic.phase != "Running" or cluster.is_past or stale_findings(cluster):
        return False
    try:
        pod = Pod(cluster.source.get(PODS, nic.namespace, nic.name))
    except KoError:  # the result stays unknown
        return False
    return not pod.is_terminating and not is_new(cluster, pod)
