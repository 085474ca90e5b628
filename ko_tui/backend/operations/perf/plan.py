"""x"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import CENTRAL, CNI, node_is_ready
from ko_tui.backend.operations.perf.failover import check_members_healthy
from ko_tui.backend.operations.perf.model import (
    PARTS,
    PerfPart,
)
from ko_tui.backend.operations.perf.tools import (
    LISTEN_LONGER,
)
from ko_tui.backend.source import NODES
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

SIZES = (64, 128, 512, 1024, 4096)  # as kubectl-ko measures them
SECONDS = 5
IMAGE = "test"  # the image that kubectl-ko uses, beside Kube-OVN's own in its registry
TAG = "v1.13.0"
_IMAGE = regex(r"[A-Za-z0-9][A-Za-z0-9._:/@-]{0,254}")


class PerfPlan(Struct, frozen=True):
    """What will be made, measured and killed. ``target`` is what a person types to agree."""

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
        return CENTRAL if self.kill_leaders else "perf"

    @property
    def total_seconds(self) -> int:
        """Return about how long measuring takes, without starting pods and recovery."""
        row = 4 * self.seconds  # two latencies and two throughputs
        both = 2 * (self.seconds + LISTEN_LONGER)
        return len(self.sizes) * sum(both if part.endswith("multicast") else row for part in self.parts)

    @property
    def effect(self) -> str:
        """Return what the plan does to the cluster, in lines."""
        lines = []
        if self.parts:
            where = (
                self.client
                if self.client == self.server
                else tr("{client} and {server}", client=self.client, server=self.server)
            )
            lines += [
                tr(
                    "Creates 4 pods and 1 Service in {namespace}, on {where}, from the image {image};",
                    namespace=self.namespace,
                    where=where,
                    image=self.image,
                ),
                tr("two of the pods are on the host network. All are removed at the end."),
                tr(
                    "Sends at full speed from {client} to {server}, for {duration}: {names}.",
                    client=self.client,
                    server=self.server,
                    duration=_duration(self.total_seconds),
                    names=", ".join(PARTS[p] for p in self.parts),
                ),
                tr("Other traffic of these nodes is slowed down meanwhile."),
            ]
            if any(p.endswith("multicast") for p in self.parts):
                lines.append(
                    tr("Multicast may reach every pod of the subnet, and every host of the nodes' network.")
                )
        if self.kill_leaders:
            lines += [
                tr(
                    "KILLS LEADERS: deletes the ovn-central pods that lead the northbound database, the "
                    "southbound"
                ),
                tr(
                    "database and ovn-northd, one after the other. Changes to the network wait until another "
                    "leads."
                ),
            ]
        else:
            lines.append(tr("Kills no leader (--kill-leaders does)."))
        return "\n".join(lines)


def _duration(seconds: int) -> str:
    return (
        tr("about {seconds:.0f} min", seconds=seconds / 60)
        if seconds >= 120
        else tr("about {seconds} s", seconds=seconds)
    )


def plan_perf(
    cluster: Connection,
    *,
    image: str = "",
    client: str = "",
    server: str = "",
    parts: Sequence[PerfPart] = tuple(PARTS),
    sizes: Sequence[int] = SIZES,
    seconds: int = SECONDS,
    kill_leaders: bool = False,
) -> PerfPlan:
    """Check everything that can be checked before. Raises UsageError, LeadersStay or the source's errors."""
    if not all(1 <= size <= 65000 for size in sizes) or not 1 <= seconds <= 300:
        raise UsageError(tr("Sizes are 1 to 65000 bytes, times 1 to 300 seconds."))
    if image and not _IMAGE.fullmatch(image):
        raise UsageError(tr("{image!r} is not an image.", image=image))
    names = {n.name: n for n in cluster.source.list(NODES).items if node_is_ready(n)}
    for name in filter(None, (client, server)):
        if name not in names:
            ready = ", ".join(sorted(names)[:20])
            raise UsageError(
                tr("No node {name!r} is ready.", name=name), tr("Those that are: {names}.", names=ready)
            )
    if not names:
        raise UsageError(tr("No node is ready."), tr("See kubectl get nodes."))
    # Workers first: what is measured there disturbs the control plane least.
    order = sorted(names, key=lambda n: ("node-role.kubernetes.io/control-plane" in names[n].labels, n))
    server = server or next((n for n in order if n != client), order[0])
    client = client or next((n for n in order if n != server), order[0])
    if kill_leaders:
        check_members_healthy(cluster)
    image = image or _image(cluster)
    return PerfPlan(
        cluster.namespace, image, client, server, tuple(parts), tuple(sizes), seconds, kill_leaders
    )


def _image(cluster: Connection) -> str:
    """Return the test image in the registry that Kube-OVN came from: the cluster may not reach others."""
    for pod in cluster.app_pods(CNI):
        for container in pod.spec.get("containers") or []:
            place, slash, _name = str(container.get("image", "")).rpartition("/")
            if slash:
                return f"{place}/{IMAGE}:{TAG}"
    return f"kubeovn/{IMAGE}:{TAG}"
