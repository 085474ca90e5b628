"""The control plane: both databases, ovn-northd and the workloads of Kube-OVN. No trace checks it."""

from ko_tui.backend.network.control_plane import (
    components,
    controller,
    growth,
    invalid_rows,
    leaders,
    northd,
    placement,
    raft_members,
    raft_membership,
    raft_quorum,
    restore,
    startup,
    translation,
    unreached,
)

__all__ = [
    "components",
    "controller",
    "growth",
    "invalid_rows",
    "leaders",
    "northd",
    "placement",
    "raft_members",
    "raft_membership",
    "raft_quorum",
    "restore",
    "startup",
    "translation",
    "unreached",
]
