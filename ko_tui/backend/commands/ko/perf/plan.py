"""The plan of a ``perf`` run, which the user confirms."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import NODES
from ko_tui.backend.commands.ko.perf.failover import check_members_healthy
from ko_tui.backend.commands.ko.perf.model import (
    PARTS,
    PerfPart,
    is_multicast,
)
from ko_tui.backend.commands.ko.perf.tools import (
    LISTEN_AFTER_SECONDS,
    LISTEN_BEFORE_SECONDS,
)
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import join, tr
from ko_tui.util.regex import regex

SIZES = (64, 128, 512, 1024, 4096)  # the message sizes of kubectl-ko, in bytes
SECONDS = 5
IMAGE = "test:v1.13.0"  # the image that kubectl-ko uses, in the same repository as that of Kube-OVN
_IMAGE_NAME = regex(r"[A-Za-z0-9][A-Za-z0-9._:/@-]{0,254}")
_CONTROL_PLANE = "node-role.kubernetes.io/control-plane"


class PerfPlan(Struct, frozen=True):
    """What is measured between the nodes ``client`` and ``server``, ``seconds`` for each value."""

    namespace: str
    image: str
    client: str
    server: str
    parts: tuple[PerfPart, ...]
    sizes: tuple[int, ...]
    seconds: int
    kill_leaders: bool

    @property
    def target(self) -> str:
        """What the user types to confirm."""
        return CENTRAL if self.kill_leaders else "perf"

    @property
    def total_seconds(self) -> int:
        """An estimate of the duration, without the start of the pods and without failovers."""
        unicast = 4 * self.seconds  # two latencies and two throughputs
        multicast = 2 * (self.seconds + round(LISTEN_BEFORE_SECONDS + LISTEN_AFTER_SECONDS))
        return len(self.sizes) * sum(multicast if is_multicast(part) else unicast for part in self.parts)

    @property
    def effect(self) -> str:
        """The text of the confirmation, in several lines."""
        lines = self._traffic_effect() if self.parts else []
        if self.kill_leaders:
            lines += [
                tr(
                    "KILLS LEADERS: deletes the ovn-central pods that lead the northbound database, the southbound"
                ),
                tr(
                    "database and ovn-northd, one at a time. Network changes wait until a new leader is elected."
                ),
            ]
        else:
            lines.append(tr("Does not kill leaders (see --kill-leaders)."))
        return "\n".join(lines)

    def _traffic_effect(self) -> list[str]:
        lines = [
            tr(
                "Creates 4 pods and 1 Service in {namespace}, on {where}, from the image {image};",
                namespace=self.namespace,
                where=join(" and ", dict.fromkeys((self.client, self.server))),
                image=self.image,
            ),
            tr("two of the pods are on the host network. All are removed at the end."),
            tr(
                "Sends at full speed from {client} to {server}, for {duration}: {names}.",
                client=self.client,
                server=self.server,
                duration=_duration_text(self.total_seconds),
                names=", ".join(tr(PARTS[part]) for part in self.parts),
            ),
            tr("Other traffic on these nodes slows down during the test."),
        ]
        if any(map(is_multicast, self.parts)):
            lines.append(
                tr("Multicast may reach every pod of the subnet, and every host of the nodes' network.")
            )
        return lines


def _duration_text(seconds: int) -> str:
    if seconds >= 120:
        return tr("about {seconds:.0f} min", seconds=seconds / 60)
    return tr("about {seconds} s", seconds=seconds)


def plan_perf(
    cluster: Cluster,
    *,
    image: str = "",
    client: str = "",
    server: str = "",
    parts: Sequence[PerfPart] = tuple(PARTS),
    sizes: Sequence[int] = SIZES,
    seconds: int = SECONDS,
    kill_leaders: bool = False,
) -> PerfPlan:
    """Return a checked plan, with defaults for the image and the nodes. Nothing is changed.

    Raises UsageError, UnsafeFailoverError and other ClusterErrors.
    """
    if not all(1 <= size <= 65000 for size in sizes) or not 1 <= seconds <= 300:
        raise UsageError(tr("Sizes must be 1 to 65000 bytes, and durations 1 to 300 seconds."))
    if image and not _IMAGE_NAME.fullmatch(image):
        raise UsageError(tr("{image!r} is not a valid image name.", image=image))
    client, server = _choose_nodes(_ready_nodes(cluster), client, server)
    if kill_leaders:
        check_members_healthy(cluster)
    image = image or _default_image(cluster)
    return PerfPlan(
        cluster.namespace, image, client, server, tuple(parts), tuple(sizes), seconds, kill_leaders
    )


def _ready_nodes(cluster: Cluster) -> list[str]:
    """Return the names of the ready nodes. Workers come first: traffic there disturbs the control plane least."""
    nodes = [node for node in map(Node, cluster.source.list(NODES).items) if node.is_ready]
    return [node.name for node in sorted(nodes, key=lambda node: (_CONTROL_PLANE in node.labels, node.name))]


def _choose_nodes(ready: Sequence[str], client: str, server: str) -> tuple[str, str]:
    """Return the client and the server. One that is not given is another node if possible."""
    for name in filter(None, (client, server)):
        if name not in ready:
            raise UsageError(
                tr("Node {name!r} is missing or not ready.", name=name),
                tr("Ready nodes: {names}.", names=", ".join(sorted(ready)[:20])),
            )
    if not ready:
        raise UsageError(tr("No node is ready."), tr("See kubectl get nodes."))
    server = server or next((name for name in ready if name != client), ready[0])
    client = client or next((name for name in ready if name != server), ready[0])
    return client, server


def _default_image(cluster: Cluster) -> str:
    """Return the test image in the registry that Kube-OVN came from, since the cluster may not reach others."""
    for pod in cluster.app_pods(CNI):
        for image in Pod(pod).images:
            if "/" in image:
                return f"{image.rpartition('/')[0]}/{IMAGE}"
    return f"kubeovn/{IMAGE}"
