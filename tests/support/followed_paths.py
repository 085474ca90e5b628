"""Nodes and paths for the tests of ``follow``."""

from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow.evidence import LossEvidence
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.loss import find_loss
from ko_tui.backend.commands.follow.model import CapturePoint, PathCapture
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packets.decode import IcmpHeader
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import ClusterError

ECHO_REQUEST = IcmpHeader(4, 8)


def way(session: Cluster, packet: str, *places: CapturePoint) -> PathCapture:
    return PathCapture(trace_request(session, parse_line(packet)), list(places))


CLIENT, SENT = CapturePoint("pod", "a", "default/client", "c"), CapturePoint("tunnel", "a", "tunnel")
RECEIVED, SERVER = (
    CapturePoint("tunnel", "b", "tunnel", is_entry=True),
    CapturePoint("pod", "b", "default/web-0", "w"),
)


class Node(Cluster):
    """Its commands print what is given here, and fail else."""

    live = False
    has_saved_databases = True
    has_node_outputs = True
    is_past = True  # its objects are not checked

    def __init__(self, printed: dict[str, str]) -> None:
        self.printed, self.cache = printed, TtlCache()
        self.runner = SimpleNamespace(gather=lambda _reads: None, reads_selectively=False)

    def ovs(self, node: str, **_: Any) -> PodRef:
        return PodRef("kube-system", node, "openvswitch")

    def node_container(self, node: str, argv: Sequence[str] = ()) -> PodRef:
        return self.ovs(node)

    def app_pods(self, app: str) -> Any:
        raise ClusterError("It has no pods.")

    def inventory(self, **_: Any) -> Inventory:
        return Inventory((), 0.0)

    def run(self, pod: PodRef, argv: Sequence[str], **_: Any) -> CommandRun:
        if (text := self.printed.get(" ".join(argv))) is None:
            raise ClusterError("It cannot run.")
        warning = "".join(line for line in text.splitlines() if line.startswith("# Warning"))
        return CommandRun(tuple(argv), pod, text.replace(warning, ""), warning, exit_code=0)

    def select(self, *_: Any, **__: Any) -> Any:
        raise ClusterError("It has no database.")

    replica = select


def routing(route: str, neighbours: str = "", enter: str = "") -> dict[str, str]:
    """Return the outputs of a stack with these IPv4 routes and neighbours."""
    return {
        f"{enter}ip -4 rule show": "0: from all lookup local\n32766: from all lookup main",
        f"{enter}ip -4 route show table all": route,
        f"{enter}ip -4 neigh": neighbours,
    }


def kernels_of(cluster: Cluster, *stacks: tuple[str, ...], family: int = 4) -> KernelDrops:
    """Return kernels whose counters were all 0. Each stack is the arguments of ``Stacks.add``."""
    kernels = KernelDrops(cluster, family)
    for name, *place in stacks:
        kernels.stacks.add(name, *place)
        kernels.growth.before[name] = {}
    return kernels


def loss_of(path: PathCapture, cluster: Cluster | None = None) -> Finding | None:
    cluster = cluster or Node({})
    return find_loss(path, LossEvidence(cluster, DropReport(0.0), KernelDrops(cluster, path.packet.family)))
