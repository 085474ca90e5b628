"""One form for a NetworkPolicy, a cluster-wide policy such as AdminNetworkPolicy, and a SecurityGroup."""

from collections.abc import (
    Sequence,
)
from enum import StrEnum

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.network.policies.peers import (
    GroupMembers,
    ListNodes,
    NamespaceLabels,
    Network,
    Peer,
    Pods,
    PolicyPeer,
    describe_peer,
    matches_peer,
    pods_behind,
)
from ko_tui.ovn.row_names import PolicyNames
from ko_tui.texts.i18n import tr

SIDES = {"ingress": "from", "egress": "to"}  # the key of a rule's peers, by direction


class Action(StrEnum):
    """What a rule does with a packet. PASS leaves the decision to the next tier."""

    ALLOW = "allow"
    DENY = "deny"
    PASS = "pass"


class PolicyPort(Struct, frozen=True, rename="camel"):
    """A protocol with a port, a range or a port name; without ``port``, all its ports.

    A port name in a cluster-wide policy has no protocol.
    """

    protocol: str = "TCP"
    port: int | str | None = None
    end_port: int | None = None

    def matches(self, peer: Peer) -> bool | None:
        """Return whether it covers a connection; None for a port name, which each pod may map differently."""
        if self.protocol not in ("", peer.protocol):
            return False
        if self.port is None:
            return True
        if isinstance(self.port, str) or not peer.port.isdecimal():
            return None
        return self.port <= int(peer.port) <= (self.end_port or self.port)

    def __str__(self) -> str:
        if self.end_port and self.end_port != self.port:
            return f"{self.protocol} {self.port}-{self.end_port}"
        return f"{self.protocol} {self.port or ''}".strip()


class Rule(Struct, frozen=True):
    """A rule for "ingress" or "egress". ``index`` counts from 0 in each direction. No peers or no ports means all."""

    direction: str
    index: int
    action: Action
    peers: Sequence[PolicyPeer]
    ports: Sequence[PolicyPort]
    # Only in a cluster-wide policy:
    name: str = ""
    has_protocols_field: bool = False  # the newer form of ``ports``
    # Only in a SecurityGroup:
    priority: int = 0
    ip_version: int = 4
    local_address: str = ""
    source_ports: tuple[int, int] = (0, 0)

    @property
    def number(self) -> int:
        """Its position for a reader, counted from 1."""
        return self.index + 1

    @property
    def networks(self) -> list[Network]:
        """The peers that are given by their addresses."""
        return [entry for entry in self.peers if isinstance(entry, Network)]

    def selects_peer(self, peer: Peer, list_nodes: ListNodes = tuple) -> bool:
        """Return whether it is known to apply to the other end of a connection."""
        return not self.peers or any(matches_peer(entry, peer, list_nodes) for entry in self.peers)

    def covers_port(self, peer: Peer) -> bool | None:
        """Return whether it covers the connection's port; None if that depends on a named port."""
        matches = {entry.matches(peer) for entry in self.ports}
        if not matches or True in matches:
            return True
        return None if None in matches else False

    def describe(self, template: str, **values: object) -> str:
        """Return a text with ``{number}``, ``{ports}`` and ``{peers}`` filled in."""
        peers = tr(" or {text}", text="").join(describe_peer(entry) for entry in self.peers)
        ports = " / ".join(map(str, self.ports))
        return tr(
            template,
            number=self.number,
            ports=ports or tr("traffic"),
            peers=peers or tr("anywhere"),
            **values,
        )


class Policy(Struct, frozen=True):
    """A policy of any kind, decoded from ``item``. It applies to the pods or NICs of its ``subject``."""

    kind: str
    item: KubeObject
    subject: Pods | GroupMembers
    all_rules: Sequence[Rule]
    policy_types: Sequence[
        str
    ] = ()  # the directions that a NetworkPolicy restricts, as Kubernetes defines them
    priority: int | None = None  # of a cluster-wide policy
    is_baseline: bool = False  # it ranks below NetworkPolicies
    group_tier: int = 0
    allows_same_group: bool = False

    @property
    def row_names(self) -> PolicyNames:
        """The names of its rows. A SecurityGroup has other ones."""
        return PolicyNames.of(self.kind, self.item.namespace, self.item.name)

    def rules(self, direction: str) -> list[Rule]:
        """Return the rules for "ingress" or "egress"."""
        return [rule for rule in self.all_rules if rule.direction == direction]

    def isolates(self, direction: str) -> bool:
        """Return whether Kube-OVN restricts a direction. Unlike in Kubernetes, any rule for it is enough."""
        return direction in self.policy_types or bool(self.rules(direction))

    @property
    def pod_peers(self) -> list[Pods]:
        """The pods that its rules select by their labels."""
        return [pods for rule in self.all_rules for entry in rule.peers if (pods := pods_behind(entry))]

    def selects(self, pod: KubeObject, labels_of: NamespaceLabels) -> bool:
        """Return whether its subject includes a pod."""
        if isinstance(self.subject, GroupMembers):
            return any(self.subject.group in nic.security_groups for nic in pod_endpoints(pod))
        return self.subject.selects(pod, labels_of)
