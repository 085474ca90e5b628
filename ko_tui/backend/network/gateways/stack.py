"""The network stack of a gateway's pod, as its own container sees it. Reads raise ClusterError."""

import json
from collections.abc import Mapping
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import before_fallback
from ko_tui.backend.access.cluster.pods import tool_container
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.shared_facts import pod_fact
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import Route, best_route

_FORWARDING_FILES = {4: "/proc/sys/net/ipv4/ip_forward", 6: "/proc/sys/net/ipv6/conf/all/forwarding"}


class GatewayStack(Stack, frozen=True):
    """It also reads the snapshots of version 0.2.0, which have other commands for settings and routes."""

    pod: KubeObject

    @classmethod
    def of(cls, cluster: Cluster, pod: KubeObject, family: int = 4) -> GatewayStack:
        """Return one IP family of a pod."""
        return cls(current_model(cluster), Pod(pod).spec.node_name, pod.key, family, pod)

    def run(self, *argv: str) -> CommandRun:
        return require_success(run_in_gateway(self.model.cluster, self.pod, *argv))

    def device_settings(self) -> Mapping[str, Mapping[str, str]]:
        with before_fallback(NotInSnapshotError):
            return super().device_settings()
        forwards = self._read(int, "cat", _FORWARDING_FILES[self.family])
        return {"all": {"forwarding": "on" if forwards else "off"}}

    def route(self, packet: KernelPacket) -> Route:
        try:
            return super().route(packet)
        except NotInSnapshotError:
            routes = list(
                map(_saved_route, self._read(json.loads, "ip", "-j", "route", "show", "table", "all"))
            )
            best = {route.table: best_route(routes, route.table, packet.destination) for route in routes}
            local = best.pop("local", None)
            main = best.pop("main", None)
            if not local and any(best.values()):  # routing rules decide, and were not saved
                raise
            return local or main or Route("none")


def _saved_route(route: Mapping[str, Any]) -> Route:
    default = "::/0" if "pref" in route else "0.0.0.0/0"  # only IPv6 routes have a preference
    return Route(
        route.get("type", "unicast"),
        default if route["dst"] == "default" else route["dst"],
        device=route.get("dev", ""),
        table=route.get("table", "main"),
        metric=route.get("metric", 0),
    )


@pod_fact
def run_in_gateway(cluster: Cluster, pod: KubeObject, *argv: str) -> CommandRun:
    """Return the run of a command in a gateway's container, with any exit status."""
    return cluster.run(tool_container(pod), argv, timeout=15, cancel=current_cancel())
