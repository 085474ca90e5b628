"""The subjects of ``objects/``, ``subnets/``, ``services/`` and ``gateways/``. This registers their checks."""

from __future__ import annotations

from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.model.object_subject import ObjectAudit
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.network.gateways import bfd, bgp, learned_routes, nat, routes, subnet_gateways, vips
from ko_tui.backend.network.objects import deletions, events, ignored, readiness, references
from ko_tui.backend.network.objects.subject import ObjectStatus, Outlier
from ko_tui.backend.network.ports.launchers import Launcher
from ko_tui.backend.network.services import health_check_sources, load_balancer_pods, lost_endpoints
from ko_tui.backend.network.subnets import addresses, counters, held_back, ip_objects, vpcs
from ko_tui.backend.network.subnets.refusals import check as refusals
from ko_tui.backend.network.subnets.refusals import plugin
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from ko_tui.texts.i18n import N_

__all__ = [
    "addresses",
    "counters",
    "deletions",
    "health_check_sources",
    "held_back",
    "ignored",
    "learned_routes",
    "load_balancer_pods",
    "lost_endpoints",
    "plugin",
    "readiness",
    "references",
    "refusals",
    "vips",
    "vpcs",
]

TOPOLOGY: tuple[type[Subject], ...] = (
    ObjectStatus,
    subnet_gateways.SubnetGateway,
    routes.LogicalRouter,
    bfd.BfdSession,
)
"""What packets pass through."""
AUDITS: tuple[type[Subject], ...] = (
    ObjectAudit,
    Outlier,
    PendingPod,
    ip_objects.ReportedAddress,
    Launcher,
    events.WarnedObject,
    bgp.BgpSpeaker,
    nat.NatGatewayPod,
)
"""What needs all pods, events, or commands in pods."""
OBJECT_SOURCES = {
    **dict.fromkeys([*KUBE_OVN_KINDS, routes.ROUTES], N_("Kube-OVN objects")),
    **dict.fromkeys(
        ["Event", "Namespace", "NetworkAttachmentDefinition", "StatefulSet"], N_("object states")
    ),
    **{name: name for name in (bfd.BFD_SESSIONS, bgp.BGP_SPEAKERS, nat.GATEWAYS)},
}
"""What to call the part of the cluster that is unknown if one of their sources cannot be read."""
