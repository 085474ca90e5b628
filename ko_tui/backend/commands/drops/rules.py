"""Find the rule behind an OpenFlow flow that drops: its logical flow, ACL or route, and the object that owns it.

A flow's cookie is the start of the UUID of the southbound row that it was made from (ovn-architecture(7)). That row is
a port, or a logical flow whose ``stage-hint`` names the ACL, route or load balancer.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import DEFAULT_VPC
from ko_tui.backend.model.facts import kernel_counters
from ko_tui.backend.model.facts.drop_counters import (
    NO_COOKIE,
    PORT_SECURITY_ACTIONS,
    TABLE_MISS,
    is_foreign_drop,
)
from ko_tui.backend.model.facts.northd import ovn_version
from ko_tui.backend.model.facts.port_bindings import port_with_key
from ko_tui.backend.model.facts.static_routes import why_route_unused
from ko_tui.backend.model.facts.switch_ports import BRIDGE, switch_ports
from ko_tui.backend.model.flows.logical import (
    DatapathInfo,
    cookie_of,
    datapaths,
    flow_rows,
    stage_hint,
    stage_name,
)
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.flows.services import services_by_address
from ko_tui.backend.model.flows.shared import SharedFlows, shared_flows
from ko_tui.backend.model.names.lookup import owner_of_port
from ko_tui.backend.model.session_state import Explanations, session_state, state_since_refresh
from ko_tui.errors import KoError
from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.explain.trace.reasons import drop_text
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.drop_reasons import reason_of
from ko_tui.ovn.output.dump_flows import OpenFlow, logical_keys
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.reason import Reason, SwitchReason
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

OVS_COUNTERS = "Open vSwitch"  # the ``where`` of a counter of the datapath
SECURITY_GROUP_DENY_ALL = "@ovn.sg.kubeovn_deny_all"  # the port group of all pods that have security groups
DESTINATION_ADDRESS = regex(r"\bip[46]\.dst == ([0-9a-fA-F.:]+)(?![0-9a-fA-F.:/])")

ROUTINE_REASONS = frozenset(
    {
        Reason.LOOPBACK,
        Reason.MULTICAST,
        Reason.BROADCAST,
        Reason.NEIGHBOUR,
        Reason.ND_RS,
        SwitchReason.NO_LOCAL_PORT,
    }
)
"""The reasons of drops that every network has: copies of a multicast packet that have no receiver."""

ENFORCING_STAGE = regex(r"ls_(in|out)_(apply_port_sec|acl\w*_action)$")
"""The stages that drop a packet because an earlier flow has marked it."""

_POD_INTERFACE = regex(r"_h$")  # as kube-ovn-cni names the node's end of a veth
_FLOW_COLUMNS = ("_uuid", "external_ids", "match", "actions", "priority", "table_id", "pipeline")


class DropRule(Struct, frozen=True):
    """Why a flow drops packets."""

    where: str  # the switch or router, and the stage or port
    stage: str
    reason: str  # a key of the catalogue's outcomes
    text: str
    owner: ObjectRef | None = None
    match: str = ""  # of the logical flow
    all_owners: str | None = None  # their kind and names, if there are several


class CookieRows(Struct, frozen=True):
    """The southbound rows behind the cookies that were looked up. They are kept, since such a row never changes."""

    logical_flows: dict[str, Row] = field(default_factory=dict)
    ports: dict[str, str] = field(default_factory=dict)  # cookie -> logical port

    @classmethod
    def of(cls, cluster: Cluster) -> CookieRows:
        """Return the rows that were read from a cluster so far."""
        return session_state(cluster, cls)

    def load(self, cluster: Cluster, cookies: Iterable[str]) -> list[str]:
        """Read the rows of the cookies that have none yet, and return these cookies. Raises ClusterError."""
        new = [cookie for cookie in cookies if cookie not in self.logical_flows and cookie not in self.ports]
        for row in flow_rows(cluster, new, _FLOW_COLUMNS):
            self.logical_flows[cookie_of(row)] = row
        remaining = [cookie for cookie in new if cookie not in self.logical_flows]
        for row in flow_rows(cluster, remaining, ("_uuid", "logical_port"), "Port_Binding"):
            self.ports[cookie_of(row)] = str(row["logical_port"])
        return new


class _KnownOwners(Explanations[ObjectRef | None]):
    """The northbound rows behind cookies. To find one reads whole tables, too much for each reading of counters."""


class RuleResolver:
    """Maps OpenFlow flows to their rules. Call :meth:`load` with the flows first."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._rows = CookieRows.of(cluster)
        self._datapaths: dict[int, DatapathInfo] = {}
        self._owners: dict[str, ObjectRef | None] = {}
        self._cookies_without_row: set[str] = set()
        self._shared: SharedFlows | None = None
        self._version = DEFAULT

    def read_release(self) -> None:
        """Use the registers and tables of the cluster's release of OVN from now on."""
        self._version = ovn_version(self._cluster)

    def load(self, flows: Iterable[OpenFlow]) -> None:
        """Read the database rows behind these flows. Raises ClusterError."""
        flows = list(flows)
        cookies = sorted({flow.cookie for flow in flows} - {NO_COOKIE})
        self._datapaths = {datapath.tunnel_key: datapath for datapath in datapaths(self._cluster).value}
        new = self._rows.load(self._cluster, cookies)
        if any("@" in self._rows.logical_flows.get(cookie, {}).get("match", "") for cookie in cookies):
            self._shared = shared_flows(self._cluster)
            others = sorted({cookie for flow in flows for cookie in self.sharing(flow)})
            new += self._rows.load(self._cluster, others)
            cookies += others
        self._cookies_without_row = set(new).difference(self._rows.logical_flows, self._rows.ports)
        self._load_owners(cookies, NorthboundRows(self._cluster))
        # A policy may be newer than the cached northbound tables.
        unresolved = [
            cookie for cookie in new if cookie in self._owners and not _is_resolved(self._owners[cookie])
        ]
        self._load_owners(unresolved, NorthboundRows.fresh(self._cluster))

    def sharing(self, flow: OpenFlow) -> tuple[str, ...]:
        """Return the cookies of the other logical flows that give this flow."""
        return tuple(self._shared.of_openflow(flow)) if self._shared else ()

    def origins(self, flow: OpenFlow) -> frozenset[str]:
        """Return the IDs of the rules that give a flow. An ACL is one rule, although it has several logical flows."""
        rows = (
            (cookie, self._rows.logical_flows.get(cookie)) for cookie in (flow.cookie, *self.sharing(flow))
        )
        return frozenset(
            (stage_hint(row) or cookie) if row and "_acl" in stage_name(row) else cookie
            for cookie, row in rows
        )

    def _all_owners(self, flow: OpenFlow) -> str | None:
        """Return ``NetworkPolicy prod/a, prod/b`` if several objects of one kind give this flow."""
        rows = map(self._owners.get, (flow.cookie, *self.sharing(flow)))
        owners = [row.owner for row in rows if row and row.owner]
        names = sorted({owner.path for owner in owners if owner.kind == owners[0].kind})
        return f"{owners[0].kind} {', '.join(names)}" if len(names) > 1 else None

    def has_logical_flow(self, flow: OpenFlow) -> bool:
        """Return whether a flow was made from a logical flow."""
        return flow.cookie in self._rows.logical_flows

    def only_enforces(self, flow: OpenFlow) -> bool:
        """Return whether a flow only drops what an earlier one has marked. That one has the rule, and is counted.

        The match-all flow of such a stage is different: it drops the packets that no flow has marked.
        """
        row = self._rows.logical_flows.get(flow.cookie)
        return row is not None and only_enforces(stage_name(row), str(row["match"]))

    def is_per_port(self, flow: OpenFlow) -> bool:
        """Return whether a flow is the default drop of all security groups, whose port matters more than its rule."""
        row = self._rows.logical_flows.get(flow.cookie)
        return row is not None and SECURITY_GROUP_DENY_ALL in str(row["match"])

    def rule_of(self, flow: OpenFlow, node: str) -> DropRule:
        """Return the rule of a flow on a node. Without a logical flow, it describes the flow's table."""
        if flow.table is None:
            return self._datapath_counter_rule(node, flow.match)
        datapath = self._datapaths.get(logical_keys(flow.match).get("metadata", -1))
        row = self._rows.logical_flows.get(flow.cookie)
        if row is None:
            return self._physical_rule(flow, datapath, node)
        return self._logical_rule(flow, row, datapath)

    def _load_owners(self, cookies: Sequence[str], northbound: NorthboundRows) -> None:
        known = state_since_refresh(self._cluster, _KnownOwners)
        for cookie in cookies:
            row = self._rows.logical_flows.get(cookie)
            if row is not None and (hint := stage_hint(row)):
                find = partial(find_owner, hint, northbound, str(row["match"]), int(row["priority"]))
                self._owners[cookie] = known.of(cookie, find)
        known.keep_only(cookie for cookie, owner in self._owners.items() if _is_resolved(owner))

    def _logical_rule(self, flow: OpenFlow, row: Row, datapath: DatapathInfo | None) -> DropRule:
        name = stage_name(row)
        match = str(row["match"])
        datapath_name = datapath.name if datapath else ""
        reason = reason_of(name, match, str(row["actions"]), self._version)
        stage = Stage(
            int(row["table_id"]), name, match=match, priority=int(row["priority"]), version=self._version
        )
        text = drop_text(stage, datapath_name, str(row["pipeline"]), reason)
        if name == "lr_in_arp_request" and datapath_name != DEFAULT_VPC:
            # Since Kube-OVN 1.15, the last route of a custom VPC leads to the router itself.
            text = tr("no route, or queued for ARP/ND and lost if no reply")
        elif name == "lr_in_arp_request":  # ovn-controller keeps the packet, and sends it after a reply
            text = tr("queued for ARP/ND; lost if no reply")
        elif reason == Reason.NO_ROUTE:
            with suppress(KoError):  # this only refines the text
                # The packets' destinations are not known, but a default route would match them all.
                text = why_route_unused(self._cluster, datapath_name, dst="0.0.0.0") or text
        owner = self._specific_owner(flow, match, reason, datapath) or self._owners.get(flow.cookie)
        if owner is None or (owner.owner or owner).kind in ("Subnet", "Vpc"):
            # Equal flows of several datapaths share one row, which has the hint of only one of them.
            owner = _datapath_owner(datapath) or owner
        if all_owners := self._all_owners(flow):
            text = tr("blocked by {owners}", owners=all_owners)
        return DropRule(f"{datapath_name} {name}".strip(), name, reason, text, owner, match, all_owners)

    def _specific_owner(
        self, flow: OpenFlow, match: str, reason: str, datapath: DatapathInfo | None
    ) -> ObjectRef | None:
        """Return the Service or pod that a flow is for, where its northbound row is shared by many."""
        with suppress(KoError):  # the owner of the northbound row is named instead
            if reason == Reason.NO_BACKEND:
                address = DESTINATION_ADDRESS.search(match)
                return services_by_address(self._cluster).get(address[1]) if address else None
            if SECURITY_GROUP_DENY_ALL in match and datapath is not None:
                port = self._matched_port(flow, datapath)
                return owner_of_port(self._cluster, port) if port else None
        return None

    def _matched_port(self, flow: OpenFlow, datapath: DatapathInfo) -> str:
        """Return the logical input port in a flow's match, or else the output port, or "". Raises ClusterError."""
        keys = logical_keys(flow.match)
        port_key = keys.get("reg14", keys.get("reg15"))
        return "" if port_key is None else port_with_key(self._cluster, datapath.uuid, port_key)

    def _port_of(self, flow: OpenFlow, datapath: DatapathInfo | None) -> str:
        """Return the port that ovn-controller made a flow for, or "".

        The flows of port security can keep the cookie of a Port_Binding that was replaced. Seen with OVN 23.03.1.
        """
        port = self._rows.ports.get(flow.cookie, "")
        if not port and datapath is not None and flow.actions == PORT_SECURITY_ACTIONS:
            with suppress(KoError):  # the Subnet is named instead of the pod
                return self._matched_port(flow, datapath)
        return port

    def _datapath_counter_rule(self, node: str, counter: str) -> DropRule:
        """Return the rule of a counter such as ``conntrack_full`` or ``rx_dropped eth0``."""
        reason, _, interface = counter.partition(" ")
        text = section_text("outcomes", reason) or text_for("openflow.counter", name=reason)
        lsp = ""
        if _POD_INTERFACE.search(interface) or (interface and reason not in kernel_counters.REASONS):
            with suppress(KoError):  # the node is named instead of the pod
                lsp = next(
                    (port.lsp for port in switch_ports(self._cluster, node).ports if port.name == interface),
                    "",
                )
        owner = owner_of_port(self._cluster, lsp) if lsp else ObjectRef("Node", node)
        place = tr("kernel") if reason in kernel_counters.REASONS else OVS_COUNTERS
        return DropRule(interface or place, "", reason, text, owner)

    def _physical_rule(self, flow: OpenFlow, datapath: DatapathInfo | None, node: str) -> DropRule:
        """Return the rule of a flow that ovn-controller makes for a port, or by itself."""
        port = self._port_of(flow, datapath)
        owner = (
            owner_of_port(self._cluster, port, [other.name for other in self._datapaths.values()])
            if port
            else None
        )
        where = f"{datapath.name if datapath else ''} {port}".strip()
        is_without_row = flow.actions == "drop" and flow.cookie in self._cookies_without_row
        reason = _physical_reason(flow, self._version)
        reason = SwitchReason.NO_ROW if is_without_row and reason not in ROUTINE_REASONS else reason
        return DropRule(
            where or BRIDGE,
            tr("table {table}", table=flow.table),
            reason,
            section_text("outcomes", reason) or reason,
            owner or _datapath_owner(datapath) or ObjectRef("Node", node),
        )


def stand_in_flow(cookie: str, datapath_key: int) -> OpenFlow:
    """Return a dropping flow for :class:`RuleResolver`, where only its cookie and its datapath are known."""
    return OpenFlow("", cookie, 0, 0, f"metadata={datapath_key:#x}", "drop")


def _physical_reason(flow: OpenFlow, version: OvnVersion) -> str:
    """Return why a flow without a logical flow drops."""
    if flow.priority == TABLE_MISS:
        return Reason.IMPLICIT
    if is_foreign_drop(flow):
        return SwitchReason.FOREIGN
    if flow.actions == PORT_SECURITY_ACTIONS:
        return Reason.PORT_SECURITY
    keys = logical_keys(flow.match)
    if "reg14" in keys and keys["reg14"] == keys.get("reg15"):
        return Reason.LOOPBACK
    if flow.match or flow.cookie != NO_COOKIE:
        return Reason.EXPLICIT
    if not flow.table:
        return SwitchReason.UNKNOWN_PORT
    # During an upgrade, a node may have the tables of an older release.
    is_after_egress = any(
        flow.table >= table_numbers(each)["save_inport"] for each in KNOWN if each <= version
    )
    return SwitchReason.NO_INTERFACE if is_after_egress else SwitchReason.NO_LOCAL_PORT


def _is_resolved(owner: ObjectRef | None) -> bool:
    """Return whether the northbound row was found, and for an ACL also what it belongs to."""
    return owner is not None and (owner.kind != "ACL" or owner.owner is not None)


def _datapath_owner(datapath: DatapathInfo | None) -> ObjectRef | None:
    if datapath is None:
        return None
    return ObjectRef("Vpc" if datapath.kind == "router" else "Subnet", datapath.name)


def only_enforces(stage: str, match: str) -> bool:
    """Return whether a logical flow that drops does so only for what an earlier one has marked."""
    return match != "1" and ENFORCING_STAGE.search(stage) is not None
