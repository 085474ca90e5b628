"""What is needed to explain a loss."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow.health import cause_from_status
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import ENOUGH, ENOUGH_PER_ENDPOINT, CapturePoint, PathCapture, cause
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.state.routes import Link


class LossEvidence(Struct, frozen=True):
    """The cluster, and the drop counters of its switches and kernels from before the packets passed."""

    cluster: Cluster
    switches: DropReport
    kernels: KernelDrops
    cancel: Cancel = field(default_factory=Cancel)
    links: Mapping[tuple[str, str], Link] = field(default_factory=dict)  # by node and name

    def link(self, point: CapturePoint) -> Link | None:
        """Return the node's device at a point, as it was before the packets passed."""
        return None if point.netns else self.links.get((point.node, point.interface))


def diagnose_small_sample(cluster: Cluster, path: PathCapture) -> Finding | None:
    """Diagnose a loss from fewer than ENOUGH packets, using only the endpoints. Return None if there are enough."""
    count = len(path.sent)
    is_whole_probe = path.probe_packets and not path.other_endpoint_packets
    if is_whole_probe or (count + path.other_endpoint_packets >= ENOUGH and count >= ENOUGH_PER_ENDPOINT):
        return None
    return cause_from_status(cluster, path) or cause("few", count=count, enough=ENOUGH, line=path.line)
