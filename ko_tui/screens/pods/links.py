"""Open the nodes, subnets, pods and policies that the Pods screen and the lists of policies name."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.pods.filter import PodFilter
from ko_tui.screens.registry import make_screen

if TYPE_CHECKING:
    from ko_tui.ovn.object_ref import ObjectRef


def rows_of(kind: str, path: str) -> str:
    """Return the filter that lists an object or its pods; "" for a kind that has no rows."""
    namespace, _, name = path.rpartition("/")
    filters = {
        "Node": PodFilter(node=name),
        "Subnet": PodFilter(subnet=name),
        "Vpc": PodFilter(vpc=name),
        "Namespace": PodFilter(namespace=name),
        "Pod": PodFilter(namespace, name=name),
        "Service": PodFilter(namespace, kind="svc", name=name),
        "Backend": PodFilter(text=path.rpartition(":")[0].strip("[]") or path),
    }
    return str(filters.get(kind, ""))


def open_policy(screen: BaseScreen, policy: ObjectRef) -> None:
    """Open a policy with its rules and pods. Any other object or row that filters packets is shown as it is."""
    if policy.kind.endswith("NetworkPolicy"):
        screen.app.push_screen(make_screen("netpol", policy))
    elif policy.kind == "SecurityGroup":
        screen.app.push_screen(make_screen("sg", policy))
    else:
        screen.inspector.open_object(policy)
