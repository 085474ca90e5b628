"""The opening round: a question requests at its start, and all at once, what it needs whatever it finds.

The question keeps the results, and errors are left to the code that needs them. The connections of the round stay in
the pool. An exec uses up its connection, so each of them saves a later exec the handshakes of TCP and TLS.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.pods import (
    CNI,
    DEFAULT_NAMESPACE,
    OVS_LABELS,
    PINGER,
    SERVICE_PROXIES,
    list_app,
)
from ko_tui.backend.access.cluster.question import current_question
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS, KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import DAEMONSETS, DEPLOYMENTS, Cancel


class Opening(NamedTuple):
    """The ``databases`` to copy, and the ``kinds`` to list whole."""

    databases: tuple[DatabaseName, ...]
    kinds: tuple[str, ...]


FOR_PATHS = Opening(("sb",), ("Subnet", "Vpc", *CLUSTER_POLICY_KINDS))
FOR_PODS = Opening(
    ("sb", "nb"),
    (
        *FOR_PATHS.kinds,
        *sorted(KUBE_OVN_KINDS.keys() - {"IP"}),
        "Namespace",
        "NetworkPolicy",
        "Node",
        "Service",
        "ServiceCIDR",
    ),
)
FOR_CLUSTER = Opening(
    FOR_PODS.databases,
    (
        *FOR_PODS.kinds,
        "Pod",
        "IP",
        "EndpointSlice",
        "NetworkAttachmentDefinition",
        "VirtualMachine",
        "VmDefinition",
    ),
)


def start_opening(cluster: Cluster, opening: Opening, cancel: Cancel | None = None) -> None:
    """Begin the reads of a live cluster, and return. Only the first call in a question has an effect."""
    asked = current_question()
    if not cluster.live or asked is None or asked.facts.get((cluster.source, opening)):
        return
    asked.facts[cluster.source, opening] = True
    reads = list(_lists(cluster, dict.fromkeys(opening.kinds), cancel))
    for name in opening.databases:
        cluster.prefetch_database(name, cancel=cancel)
    start_reads(cluster, reads)


def start_reads(cluster: Cluster, reads: Sequence[Callable[[], object]]) -> None:
    """Begin a later round: reads of a live cluster whose arguments have just become known.

    Each has a thread of its own, so it may wait for ``Cluster.pool``.
    """
    if not (cluster.live and reads):
        return
    pool = ContextPool(len(reads), thread_name_prefix="ko-opening")
    for read in reads:
        pool.submit(read)
    pool.shutdown(wait=False)


def _lists(cluster: Cluster, kinds: Collection[str], cancel: Cancel | None) -> Iterator[Callable[[], object]]:
    source = cluster.source
    seconds = cluster.options.timing.opening
    home = cluster.options.kube_ovn_namespace or DEFAULT_NAMESPACE
    for apps in (OVS_LABELS, (CNI,), (PINGER,)):
        yield partial(list_app, source, home, *apps)
    for resource in (DEPLOYMENTS, DAEMONSETS):
        yield source.expect(resource, home, seconds, cancel)
    yield partial(source.list, DAEMONSETS, label_selector=SERVICE_PROXIES, cancel=cancel)
    for kind in kinds:
        yield source.expect(KINDS[kind].resource, None, seconds, cancel)
