"""What stands behind a switch or router: its Kubernetes object, and the ovn-sbctl command that lists it."""

import shlex

from ko_tui.backend.access.cluster.runner import kubectl_line
from ko_tui.backend.model.flows.logical import DatapathInfo, datapaths
from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.backend.access.cluster.connection import Cluster


def datapath_object(session: Cluster, name: str) -> ObjectRef | None:
    """Return the Subnet or Vpc of a logical switch or router, else its northbound row; None if it is not found."""
    datapath = next((datapath for datapath in datapaths(session).value if datapath.name == name), None)
    return place_object(datapath) if datapath else None


def place_object(datapath: DatapathInfo) -> ObjectRef:
    """Return the Subnet or Vpc of a logical switch or router, else its northbound row."""
    kind, _, owner = datapath.kubernetes.partition(" ")
    table = "Logical_Router" if datapath.kind == "router" else "Logical_Switch"
    return ObjectRef(kind, owner) if owner else ObjectRef(table, datapath.name, datapath.name)


def sbctl_command(session: Cluster | None, *args: str) -> list[str]:
    """Return the shell command that runs ovn-sbctl on the leader. For a snapshot, a comment comes first."""
    argv = ("ovn-sbctl", *args)
    if session is None:
        return []
    if not session.live:
        return [f"# read from {session.info.label}; on the cluster it would be", shlex.join(argv)]
    leader = session.known_leader("sb")
    return [kubectl_line(leader.pod, argv) if leader is not None else shlex.join(argv)]
