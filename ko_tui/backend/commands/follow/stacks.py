"""The network stacks on a path, and the reads in them that have failed."""

from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.commands.follow.faults import FailedRead
from ko_tui.backend.model.facts.nodes import TIMEOUT
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packets.errors import NoInterface
from ko_tui.backend.model.packets.targets import find_capture_target
from ko_tui.errors import KoError


class Stacks(dict[str, Stack]):
    """The stacks by the name of their pod or node. They share no facts with a trace, which ran before the packets."""

    def __init__(self, cluster: Cluster, family: int) -> None:
        self.cluster = cluster
        self.family = family
        self.interfaces: dict[str, str] = {}  # where packets arrive in a pod; "" if that is not known
        self.unread: list[Finding] = []
        self._model = Model(cluster, is_narrow=True, is_fresh=True)

    def add(self, name: str, node: str, netns: str = "", interface: str = "") -> Stack:
        """Return the stack of a pod or node, after adding it if it is new."""
        self.interfaces.setdefault(name, interface)
        return self.setdefault(name, Stack(self._model, node, netns, self.family))

    def find(self, name: str, node: str) -> Stack | None:
        """Add and return the stack of a pod or node; None if it cannot be entered. Raises ClusterError."""
        if name == node:
            return self.add(name, node)
        pod, _, attachment = name.partition("@")
        endpoint = next((end for end in self.cluster.inventory().endpoints if end.key == pod), None)
        try:
            target = find_capture_target(self.cluster, endpoint) if endpoint else None
        except NoInterface:
            return None
        if target is None or not target.netns:
            return None
        return self.add(name, node, target.netns, "" if attachment else target.interface)

    def of_node(self, node: str, address: str = "") -> Stack:
        """Return the stack of a node for the family of an address, such as that of its tunnel."""
        return Stack(self._model, node, "", 6 if ":" in address else 4)

    def pod_mtu(self, name: str) -> int:
        """Return the MTU of a pod's interface; 0 if it is not known."""
        with self.reading(name):
            return next((link.mtu for link in self[name].links() if link.name == self.interfaces[name]), 0)
        return 0

    @contextmanager
    def reading(self, name: str, unread: list[Finding] | None = None) -> Iterator[None]:
        """End the block at a failed read in a pod or node, and add that to ``unread`` or to the common list."""
        try:
            with fresh_facts():
                yield
        except KoError as error:
            (self.unread if unread is None else unread).append(Finding.of(FailedRead(name, error.what)))


def switch_output(cluster: Cluster, node: str, *argv: str) -> str:
    """Return the output of a tool of Open vSwitch or OVN on a node. Raises ClusterError."""
    return require_success(cluster.run(cluster.ovs(node), argv, timeout=TIMEOUT)).stdout
