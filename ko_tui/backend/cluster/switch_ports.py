"""Switch ports."""

from __future__ import annotations

from msgspec import Struct, field

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.source import (
    Cancel,
)
from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, parse_table

_COLUMNS = "name,type,ofport,link_state,admin_state,error,mac_in_use,mtu,ingress_policing_rate,external_ids,statistics"
LIST_INTERFACES = ("ovs-vsctl", "--timeout=10", "--format=json", f"--columns={_COLUMNS}", "list", "Interface")


def interface_of(cluster: Cluster, endpoint: Endpoint) -> list[Row]:
    """Return the Interface rows on the endpoint's node that carry its logical port.

    Raises ClusterError kinds: no Open vSwitch pod there, a saved cluster that does not hold it.
    """
    run = cluster.run(cluster.ovs(endpoint.node), LIST_INTERFACES, timeout=15)
    rows = parse_table(require_success(run).stdout)
    return [row for row in rows if (row["external_ids"] or {}).get("iface-id") == endpoint.lsp]


# -- Ports of a node's br-int --


BRIDGE = "br-int"
TUNNELS = frozenset({"geneve", "vxlan", "stt"})
PORTS_AGE = 20.0  # seconds for which a node's ports are used again
_LIST_PORTS = (
    "--format=json", "--columns=name,ofport,type,options,external_ids,error",
    "list", "Interface", "--", "list-ifaces", BRIDGE, "--", "get", "Open_vSwitch", ".", "external_ids",
)  # fmt: skip


class SwitchPort(Struct, frozen=True):
    """``name`` of the interface, ``number`` for OpenFlow (-1: it does not work), ``lsp`` its logical port."""

    name: str
    number: int
    kind: str
    lsp: str = ""
    remote: str = ""  # of a tunnel
    error: str = ""
    netns: str = ""  # of its pod

    @property
    def label(self) -> str:
        return f"{self.lsp} ({self.name})" if self.lsp else self.name


class SwitchPorts(Struct, frozen=True):
    """All ports of a node's br-int. ``run`` is the command that listed them, and the settings of ovn-controller."""

    node: str
    ports: tuple[SwitchPort, ...]
    run: CommandRun
    by_number: dict[int, SwitchPort] = field(default_factory=dict)

    def of(self, endpoint: Endpoint) -> SwitchPort:
        """Return the port of an endpoint. Raises ClusterError when it does not exist or does not work."""
        ports = [port for port in self.ports if port.lsp == endpoint.lsp]
        working = [port for port in ports if port.number > 0]
        if working:
            return working[0]
        title = tr("The port is not on its node's switch")
        if not ports:
            raise ClusterError(
                tr("No interface on node {node} carries the port {lsp}.", node=self.node, lsp=endpoint.lsp),
                tr("The pod's network was not set up on that node; see the kube-ovn-cni log there."),
                title=title,
            )
        error = ports[0].error and f": {ports[0].error}"
        facts = {"name": ports[0].name, "key": endpoint.key, "node": self.node, "error": error}
        raise ClusterError(
            tr("The interface {name} of {key} on node {node} has no OpenFlow port{error}.", **facts),
            tr("The device is gone or cannot be opened; see the kube-ovn-cni and ovs-vswitchd logs there."),
            title=title,
        )

    def tunnel_from(self, address: str) -> SwitchPort | None:
        """Return the port where packets from ``address`` arrive; one with ``remote_ip=flow`` takes all."""
        tunnels = {p.remote: p for p in reversed(self.ports) if p.kind in TUNNELS and p.number > 0}
        return tunnels.get(address) or tunnels.get("flow")


def switch_ports(
    cluster: Cluster, node: str, *, seconds: int = 20, cancel: Cancel | None = None
) -> SwitchPorts:
    """Return the ports of a node's br-int, cached for PORTS_AGE seconds. Raises ClusterError kinds."""

    def ask() -> SwitchPorts:
        argv = ("ovs-vsctl", f"--timeout={seconds}", *_LIST_PORTS)
        run = require_success(cluster.run(cluster.ovs(node), argv, timeout=seconds * 1.5, cancel=cancel))
        table, _, names = run.stdout.partition("\n")
        on_bridge = set(names.split())  # port numbers are each bridge's own
        ports = []
        for row in parse_table(table):
            if str(row["name"]) not in on_bridge:
                continue
            number = row["ofport"]
            ids = row["external_ids"] or {}
            options = row["options"] or {}
            ports.append(
                SwitchPort(
                    name=str(row["name"]),
                    number=number if isinstance(number, int) else -1,
                    kind=str(row["type"] or ""),
                    lsp=str(ids.get("iface-id", "")),
                    remote=str(options.get("remote_ip", "")),
                    error=str(row["error"] or ""),
                    netns=str(ids.get("pod_netns", "")),
                )
            )
        return SwitchPorts(node, tuple(ports), run, {port.number: port for port in ports if port.number > 0})

    return cluster.cache.get(("switch-ports", node), ask, max_age=PORTS_AGE).value
