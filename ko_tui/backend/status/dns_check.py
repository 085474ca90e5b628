"""The last trace from all pods to DNS. The Pods screen makes it, and Status shows it without reading anything."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.finding import Finding

_CACHE_KEY = "dns check"


class DnsCheck(Struct, frozen=True):
    """A trace from ``traced`` endpoints to the DNS ``service`` ("" if there is none). ``failures`` is by endpoint."""

    service: str = ""
    traced: int = 0
    failures: Mapping[str, Finding] = {}


def keep_dns_check(cluster: Cluster, check: DnsCheck, taken_at: float) -> None:
    """Store a trace on flows that were current at ``taken_at``, by ``clock.now``."""
    cluster.cache.put(_CACHE_KEY, Cached(check, taken_at))


def last_dns_check(cluster: Cluster) -> Cached[DnsCheck] | None:
    """Return the last trace with the time of its flows; None if there was none."""
    cached = cluster.cache.peek(_CACHE_KEY)
    return cached.value if cached is not None else None
