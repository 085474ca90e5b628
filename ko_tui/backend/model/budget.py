"""The nodes and pods in which a model may run commands."""

from collections.abc import Collection, Iterable
from typing import Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint

MAX_POD_EXECS = 50  # up to which all pods are read
MAX_GATEWAYS = 8  # each takes three or four execs
MAX_UNREADY = 8  # pods that are read otherwise: one without its address fails the kubelet's network probes


class Budget(Struct, frozen=True):
    """The ``nodes`` to query, those whose earlier results are ``kept``, and the keys of the ``pods`` to look into.

    On the ``basic`` nodes, one exec reads only the daemons, the number of flows and the conntrack tables.
    ``daemons`` are those that are queried in ovn-central. Of the reads there, only the ``due`` ones are repeated.
    """

    nodes: frozenset[str] = frozenset()
    kept: frozenset[str] = frozenset()
    pods: frozenset[str] = frozenset()
    basic: frozenset[str] = frozenset()
    daemons: tuple[Literal["northd", "nb", "sb"], ...] = ("northd", "nb", "sb")
    due: Collection[str] = ("daemons", "size")
    gateways: int | None = 0  # how many pods of NAT gateways are read; None for all


def has_own_netns(nic: Endpoint) -> bool:
    """Return whether an endpoint is a NIC of a running pod with its own network namespace in OVN."""
    is_in_ovn = bool(nic.lsp) and not nic.host_network
    return nic.kind in ("pod", "attachment") and not nic.vm and nic.phase == "Running" and is_in_ovn


def choose_pods(endpoints: Iterable[Endpoint]) -> frozenset[str]:
    """Return the keys of the pods to look into: all if they are few, and otherwise some that are not ready."""
    pods = {nic.pod_key: nic for nic in endpoints if has_own_netns(nic)}
    if len(pods) + len({pod.node for pod in pods.values()}) <= MAX_POD_EXECS:
        return frozenset(pods)
    unready = [key for key, pod in pods.items() if not pod.ready]
    return frozenset(unready[:MAX_UNREADY])
