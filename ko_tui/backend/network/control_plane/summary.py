"""The state of the control plane, for tables and JSON."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.pods import DEFAULT_NAMESPACE
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.model.facts.central import logical_flow_count, mac_binding_count
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import (
    NorthdHealth,
    central_namespace,
    known_members,
    northd_states,
)
from ko_tui.backend.network.control_plane.controller import (
    LeaseHealth,
    WaitingPod,
    controller_leases,
    waiting_pods,
)
from ko_tui.backend.network.control_plane.growth import leader_term, transferred_term
from ko_tui.backend.network.control_plane.leaders import LeaderEndpoint, leader_endpoints, leader_labels
from ko_tui.backend.network.control_plane.raft_state import accepts_writes
from ko_tui.backend.network.control_plane.restore import RestoreHealth, unfinished_restore
from ko_tui.backend.network.control_plane.translation import Translation, translation_state
from ko_tui.backend.network.control_plane.workloads import ComponentHealth, all_components, versions_of

PLANE_SOURCES = (
    "components",
    "northbound members",
    "southbound members",
    "northd",
    "leases",
    "certificates",
    "disk space",
    "leader endpoints",
    "waiting pods",
    "restore",
    "northbound rows",
    "southbound rows",
    "MAC bindings",
    "logical flows",
)
"""The sources of its facts."""


class ControlPlane(Struct, frozen=True):
    """What could not be read is empty. ``namespace`` is that of ovn-central."""

    namespace: str = DEFAULT_NAMESPACE
    members: Mapping[DatabaseName, Sequence[RaftMember]] = {}
    labels: Mapping[str, Sequence[tuple[str, bool]]] = {}  # leader label -> (pod, ready)
    northd: Sequence[NorthdHealth] = ()
    components: Sequence[ComponentHealth] = ()
    leases: Sequence[LeaseHealth] = ()
    endpoints: Sequence[LeaderEndpoint] = ()
    waiting: Sequence[WaitingPod] = ()
    restore: RestoreHealth | None = None
    translation: Translation = Translation()
    mac_bindings: int | None = None
    logical_flows: int | None = None
    flows_estimated: bool = False  # logical_flows is an upper bound

    @property
    def versions(self) -> list[str]:
        return versions_of(self.components)

    def has_leader(self, database: DatabaseName) -> bool:
        """Return whether a database accepts writes; True if that is unknown."""
        return accepts_writes(self.members.get(database, ()))

    def counts(self) -> dict[str, float | None]:
        """Return the values whose trends are kept."""
        return {
            "mac_bindings": self.mac_bindings,
            "logical_flows": self.logical_flows,
            **{f"{database}_term": leader_term(members) for database, members in self.members.items()},
            **{
                f"{database}_transfer": transferred_term(members)
                for database, members in self.members.items()
            },
        }


def summarize_plane(model: Model) -> ControlPlane:
    """Return the facts that the checks of the control plane have read."""
    return ControlPlane(
        read_or(model.namespace, central_namespace, model),
        known_members(model),
        read_or({}, leader_labels, model),
        read_or((), northd_states, model),
        read_or((), all_components, model),
        read_or((), controller_leases, model),
        read_or((), leader_endpoints, model),
        read_or((), waiting_pods, model),
        read_or(None, unfinished_restore, model),
        read_or(Translation(), translation_state, model),
        read_or(None, mac_binding_count, model),
        read_or(None, logical_flow_count, model),
        flows_estimated=model.cluster.live,
    )
