"""The ports of a node's br-int, from the Interface table of Open vSwitch (ovs-vswitchd.conf.db(5))."""

from collections.abc import Mapping
from functools import cached_property

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import before_fallback
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import Cancel, NotInSnapshotError
from ko_tui.errors import ClusterError
from ko_tui.ovn.addresses import canonical_text, split_addresses
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

BRIDGE = "br-int"
TUNNELS = frozenset({"geneve", "vxlan", "stt"})
PORTS_AGE = 20.0  # seconds
_COLUMNS = "name,type,ofport,link_state,admin_state,error,mac_in_use,mtu,ingress_policing_rate,external_ids,statistics"
LIST_INTERFACES = ("ovs-vsctl", "--timeout=10", "--format=json", f"--columns={_COLUMNS}", "list", "Interface")
_ENCAP_SETTING = regex(r'ovn-encap-(ip|type)="?([^"},]+|[^"]+(?="))')
_LIST_PORTS = (
    "--format=json --columns=name,ofport,type,options,external_ids,error{more_columns} list Interface"
    f" -- list-ifaces {BRIDGE} -- get Open_vSwitch . external_ids"
)
# Older snapshots have the link states in one of these outputs.
_FIND_LINK_STATES = (
    "--columns=name,type,ofport,link_state,external_ids find Interface type!=geneve type!=vxlan",
    "--columns=name,external_ids find Interface link_state=down type!=internal",
)


class SwitchPort(Struct, frozen=True):
    """An interface. ``number`` is its OpenFlow port, or -1 if it does not work. ``lsp`` is its logical port."""

    name: str
    number: int
    kind: str
    lsp: str = ""
    remote: str = ""  # of a tunnel
    error: str = ""
    netns: str = ""  # of its pod
    is_down: bool = False
    pod: str = ""  # NAMESPACE/NAME, as kube-ovn-cni wrote it
    addresses: tuple[str, ...] = ()  # that kube-ovn-cni gave its pod

    @property
    def works(self) -> bool:
        """Whether Open vSwitch has opened its device."""
        return self.number > 0

    @property
    def label(self) -> str:
        return f"{self.lsp} ({self.name})" if self.lsp else self.name


class SwitchPorts(Struct, frozen=True):
    """All ports of a node's br-int. ``run`` is the command that printed them and the settings of ovn-controller."""

    node: str
    ports: tuple[SwitchPort, ...]
    run: CommandRun
    by_number: dict[int, SwitchPort] = field(default_factory=dict)
    elsewhere: tuple[SwitchPort, ...] = ()  # on other bridges

    def of(self, endpoint: Endpoint) -> SwitchPort:
        """Return the port of an endpoint. Raises ClusterError if it does not exist or does not work."""
        patch = f"patch-{BRIDGE}-to-{endpoint.lsp}"  # of a localnet port
        ports = [port for port in self.ports if port.lsp == endpoint.lsp or port.name == patch]
        for port in ports:
            if port.number > 0:
                return port
        title = tr("The port is not on its node's switch")
        if not ports:
            raise ClusterError(
                tr("No interface on node {node} carries the port {lsp}.", node=self.node, lsp=endpoint.lsp),
                tr("The pod's network was not set up on that node; see the kube-ovn-cni log there."),
                title=title,
            )
        broken = ports[0]
        raise ClusterError(
            tr(
                "The interface {name} of {key} on node {node} has no OpenFlow port{error}.",
                name=broken.name,
                key=endpoint.key,
                node=self.node,
                error=f": {broken.error}" if broken.error else "",
            ),
            tr("The device is gone or cannot be opened; see the kube-ovn-cni and ovs-vswitchd logs there."),
            title=title,
        )

    def tunnel_from(self, address: str) -> SwitchPort | None:
        """Return the port on which packets from ``address`` arrive. One with ``remote_ip=flow`` accepts any address."""
        tunnels = {
            port.remote: port for port in reversed(self.ports) if port.kind in TUNNELS and port.number > 0
        }
        return tunnels.get(address) or tunnels.get("flow")


class Bridge(Struct, frozen=True, dict=True):
    """The ``ports`` of a node's br-int, the NICs of any bridge that are down, and the tunnel settings."""

    ports: tuple[SwitchPort, ...]
    nics_down: tuple[str, ...]
    tunnel_addresses: tuple[str, ...]
    tunnel_type: str

    @cached_property
    def by_port(self) -> Mapping[str, SwitchPort]:
        """The interface of each logical port; of several, one that works."""
        return {port.lsp: port for port in sorted(self.ports, key=lambda port: port.works) if port.lsp}


def read_bridge(cluster: Cluster, node: str) -> Bridge:
    """Return the interfaces of a node as they are now. Raises ClusterError."""
    listing = switch_ports(cluster, node, seconds=5, max_age=THIS_QUESTION)
    encap = encap_settings(listing.run.stdout)
    return Bridge(
        listing.ports,
        tuple(
            port.name
            for port in (*listing.ports, *listing.elsewhere)
            if port.is_down and not port.lsp and port.kind not in TUNNELS
        ),
        split_addresses(encap.get("ip", "")),
        encap.get("type", "geneve").partition(",")[0],
    )


def switch_ports(
    cluster: Cluster,
    node: str,
    *,
    seconds: int = 20,
    cancel: Cancel | None = None,
    max_age: float = PORTS_AGE,
) -> SwitchPorts:
    """Return the ports of a node's br-int. ``seconds`` limits ovs-vsctl. Raises ClusterError."""

    def list_ports(more_columns: str) -> CommandRun:
        argv = ("ovs-vsctl", f"--timeout={seconds}", *_LIST_PORTS.format(more_columns=more_columns).split())
        return require_success(cluster.run(cluster.ovs(node), argv, timeout=seconds * 1.5, cancel=cancel))

    def fetch() -> SwitchPorts:
        with before_fallback(NotInSnapshotError):
            return _parse_ports(node, list_ports(",link_state"), {})
        return _parse_ports(node, list_ports(""), _saved_link_states(cluster, node))

    return cluster.cache.get(("switch-ports", node), fetch, max_age=max_age).value


def _saved_link_states(cluster: Cluster, node: str) -> Mapping[str, str]:
    for arguments in _FIND_LINK_STATES:
        with before_fallback(NotInSnapshotError):
            run = cluster.run(
                cluster.ovs(node), ("ovs-vsctl", "--timeout=2", "--format=json", *arguments.split())
            )
            return {row["name"]: row.get("link_state", "down") for row in parse_table(run.stdout)}
    return {}


def _parse_ports(node: str, run: CommandRun, link_states: Mapping[str, str]) -> SwitchPorts:
    table, _, names = run.stdout.partition("\n")
    on_bridge = set(names.split())  # other bridges reuse the same port numbers
    try:
        interfaces = [
            _switch_port({"link_state": link_states.get(row["name"]), **row}) for row in parse_table(table)
        ]
    except DECODE_ERRORS:
        raise ClusterError(tr("The output of {program} has an unknown format.", program=run.tool)) from None
    ports = tuple(port for port in interfaces if port.name in on_bridge)
    elsewhere = tuple(port for port in interfaces if port.name not in on_bridge)
    return SwitchPorts(node, ports, run, {port.number: port for port in ports if port.works}, elsewhere)


def encap_settings(external_ids: str) -> dict[str, str]:
    """Return ovn-encap-ip and ovn-encap-type as ``ip`` and ``type``, from the settings that ovs-vsctl printed."""
    return dict(_ENCAP_SETTING.findall(external_ids))


def _switch_port(interface: Row) -> SwitchPort:
    number = interface["ofport"]
    external_ids = interface["external_ids"] or {}
    return SwitchPort(
        name=str(interface["name"]),
        number=number if isinstance(number, int) else -1,
        kind=str(interface["type"] or ""),
        lsp=str(external_ids.get("iface-id", "")),
        remote=canonical_text(str((interface["options"] or {}).get("remote_ip", ""))),
        error=str(interface["error"] or ""),
        netns=str(external_ids.get("pod_netns", "")),
        # Open vSwitch cannot see the state of an internal interface that was moved into a pod.
        is_down=interface["link_state"] == "down" and interface["type"] != "internal",
        pod="/".join(str(external_ids.get(key, "")) for key in ("pod_namespace", "pod_name")),
        addresses=split_addresses(str(external_ids.get("ip", ""))),
    )


def interface_of(cluster: Cluster, endpoint: Endpoint) -> list[Row]:
    """Return the Interface rows on an endpoint's node that have its logical port. Raises ClusterError."""

    def fetch() -> list[Row]:
        return parse_table(
            require_success(cluster.run(cluster.ovs(endpoint.node), LIST_INTERFACES, timeout=15)).stdout
        )

    rows = cluster.cache.get(("interface rows", endpoint.node), fetch, max_age=THIS_QUESTION).value
    return [row for row in rows if (row["external_ids"] or {}).get("iface-id") == endpoint.lsp]
