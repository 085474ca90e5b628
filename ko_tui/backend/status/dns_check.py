"""The last trace from all pods to DNS. Pods makes it, and Status shows it without a read of its own."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.finding import Finding

_KEY = "dns check"


class DnsCheck(Struct, frozen=True):
    """The trace from ``traced`` endpoints to the DNS ``service``, "" for none; ``failures`` by endpoint."""

    service: str = ""
    traced: int = 0
    failures: Mapping[str, Finding] = {}


def keep_dns_check(cluster: Cluster, check: DnsCheck, taken_at: float) -> None:
    """Keep a trace on flows that were current at ``taken_at``, by ``clock.now``."""
    cluster.cache.put(_KEY, Cached(check, taken_at))


def last_dns_check(cluster: Cluster) -> Cached[DnsCheck] | None:
    """Return the last trace, with the time of its flows; None when there was none."""
    kept = cluster.cache.peek(_KEY)
    return kept.value if kept is not None else None
