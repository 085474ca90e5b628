"""The endpoints of a Service that OVN's health check keeps out of its load balancer (ovn-sb(5), Service_Monitor)."""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS, SERVICES, NotFoundError
from ko_tui.backend.model.state.clock import seconds_since
from ko_tui.backend.model.state.northd import northd_release
from ko_tui.backend.network.services.endpoints import backend_pods, current_endpoints
from ko_tui.ovn.ovsdb.rows import Row, many

_FIRST_TO_START_OFFLINE = (26, 9)  # in 26.03.1, a new endpoint gets traffic until it fails
_DEFAULTS = {"interval": 5, "timeout": 3, "success_count": 1}


class OfflineEndpoints(NamedTuple):
    """The addresses that are offline. ``wait`` is the seconds until a new one can be online; 0 if none is new."""

    addresses: Sequence[str]
    wait: int = 0


def offline_endpoints(cluster: Cluster, service: Endpoint) -> OfflineEndpoints:
    """Return the endpoints of a Service that are offline. Raises ClusterError."""
    current = current_endpoints(cluster, service.namespace, service.name)
    columns = ("ip", "port", "protocol", "options")
    rows = cluster.rows("sb", "Service_Monitor", columns, where=("status=offline",)).value
    monitors = [row for row in rows if (str(row["ip"]), str(row["port"])) in current]
    addresses = sorted({str(row["ip"]) for row in monitors})
    if not monitors or northd_release(cluster) < _FIRST_TO_START_OFFLINE:
        return OfflineEndpoints(addresses)
    wait = max(seconds_to_pass(row) - _age(cluster, service, str(row["ip"])) for row in monitors)
    return OfflineEndpoints(addresses, round(max(wait, 0)))


def seconds_to_pass(monitor: Row) -> int:
    """Return how long a healthy new endpoint is offline at most. A UDP check succeeds only by its timeout."""
    options = {name: str((monitor["options"] or {}).get(name, "")) for name in _DEFAULTS}
    values = _DEFAULTS | {name: int(text) for name, text in options.items() if text.isdecimal()}
    timeout = values["timeout"] if "udp" in many(monitor["protocol"]) else 0
    return values["success_count"] * (values["interval"] + timeout)


def _age(cluster: Cluster, service: Endpoint, address: str) -> float:
    """Return the seconds since an address became an endpoint: since its pod became ready, or its Service was made."""
    times = [cluster.source.get(SERVICES, service.namespace, service.name).metadata.creation_timestamp]
    namespace, _, name = backend_pods(cluster, service).get(address, "").partition("/")
    try:
        ready = Pod(cluster.source.get(PODS, namespace, name)).condition("Ready") if name else None
    except NotFoundError:
        ready = None
    times.append(ready.since if ready else "")
    return min((seconds_since(cluster, time) for time in times if time), default=inf)
