"""Nodes."""

from ko_tui.backend.access.kinds.base import Part, TypedObject
from ko_tui.backend.access.source import NODES
from ko_tui.ovn.addresses import canonical_text


class Taint(Part, frozen=True):
    key: str = ""
    value: str = ""
    effect: str = ""


class NodeAddress(Part, frozen=True):
    type: str = ""
    address: str = ""


class NodeSpec(Part, frozen=True):
    taints: list[Taint] = []


class NodeStatus(Part, frozen=True):
    addresses: list[NodeAddress] = []


class Node(TypedObject, frozen=True):
    resource = NODES

    spec: NodeSpec = NodeSpec()
    status: NodeStatus = NodeStatus()

    @property
    def is_ready(self) -> bool:
        ready = self.condition("Ready")
        return ready is not None and ready.is_true

    @property
    def node_port_ips(self) -> list[str]:
        """The addresses at which it serves NodePorts."""
        kinds = ("InternalIP", "ExternalIP")
        return [canonical_text(entry.address) for entry in self.status.addresses if entry.type in kinds]

    @property
    def internal_ips(self) -> list[str]:
        return [
            canonical_text(entry.address) for entry in self.status.addresses if entry.type == "InternalIP"
        ]
