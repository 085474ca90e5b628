"""Find the OpenFlow flows of a node that have dropped packets, and that do not come from OVN's database."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.drop_counters import NO_COOKIE, drop_counters, is_foreign_drop, read_node
from ko_tui.backend.model.facts.nodes import (
    CONNECTED,
    bridge,
    controller_status,
    is_controller_paused,
    node_fact,
)
from ko_tui.backend.model.flows.logical import cookie_of, flow_rows
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.simulator import reload_southbound
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.network.nodes.subject import NodePart
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.texts.i18n import N_


class NodeDrops(NodePart, frozen=True):
    """The flows of a node's br-int that have dropped packets. A trace follows its own packet instead."""

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        if not model.may_query(self.node):
            return ()
        return [SlowRead(partial(drop_counters, model, self.node), self.node)]


class ForeignDrop(Problem, frozen=True):
    key = "node.foreign_drop"
    title = N_("An OpenFlow flow that OVN did not create has dropped packets on {node}")
    many = N_("OpenFlow flows that OVN did not create have dropped packets on {count} nodes")
    evidence = "{flow}"
    advice = N_(
        "If it was added by mistake, remove it ({interrupts_block}). To list its table: "
        "ko-tui ofctl {node} dump-flows br-int table={table}"
    )
    table: int | None
    flow: str
    port: str = ""  # the logical port on this node to which it is limited

    def names(self, nic: Endpoint) -> bool:
        """Return whether the flow matches the interface or an address of a NIC."""
        return bool(nic.lsp) and (
            nic.lsp == self.port or not _values(self.flow).isdisjoint((nic.mac, *nic.ips))
        )


class DropWithoutRow(ForeignDrop, frozen=True):
    delay = 10.0  # a busy ovn-controller removes the flows of a deleted row late
    title = N_("An OpenFlow flow without an SB row has dropped packets on {node}")
    many = N_("OpenFlow flows without an SB row have dropped packets on {count} nodes")
    impact = N_("Another program added it, or ovn-controller has not removed it.")
    advice = N_("To list its table: ko-tui ofctl {node} dump-flows br-int table={table}")

    @property
    def identity(self) -> Hashable:
        """Each flow must last by itself: while pods come and go, a node may always have some such flow."""
        return self.key, self.subject.identity, self.flow


@NodeDrops.check
def check_foreign_drops(model: Model, subject: NodeDrops) -> Iterator[Problem]:
    """Check that each flow with dropped packets has a cookie, or is the default of its table."""
    for flow in filter(is_foreign_drop, _dropping_flows(model, subject.node)):
        yield ForeignDrop(subject, flow.table, _flow_text(flow), _matched_port(model, subject.node, flow))


@NodeDrops.check
def check_cookies(model: Model, subject: NodeDrops) -> Iterator[Problem]:
    """Check that these cookies have rows, unless ovn-controller cannot follow the database."""
    node = subject.node
    flows = [flow for flow in _dropping_flows(model, node) if flow.cookie != NO_COOKIE]
    if not flows or controller_status(model, node) != CONNECTED:
        return
    if read_if_available(False, is_controller_paused, model, node):
        return
    missing = _cookies_without_row(model, node, tuple(sorted({flow.cookie for flow in flows})))
    for flow in flows:
        if flow.cookie in missing:
            yield DropWithoutRow(
                subject,
                flow.table,
                f"cookie=0x{flow.cookie},{_flow_text(flow)}",
                _matched_port(model, node, flow),
            )


def _dropping_flows(model: Model, node: str) -> list[OpenFlow]:
    counters = drop_counters(model, node) if model.may_query(node) else None
    return [flow for flow in counters.flows.values() if flow.actions == "drop"] if counters else []


@node_fact
def _cookies_without_row(cluster: Cluster, node: str, cookies: Sequence[str]) -> set[str]:
    """Return the cookies that have no southbound row. It is a fact of the node, to be as old as its flows."""
    missing = _unknown_cookies(cluster, cookies)
    if not (missing and cluster.live):
        return missing
    with fresh_facts(), question():  # a row may be newer than the copy, and a flow may have gone with its row
        reload_southbound(cluster)
        missing = _unknown_cookies(cluster, missing)
        flows = read_node(cluster, node, None, Cancel()).flows if missing else {}
    return missing & {flow.cookie for flow in flows.values()}


def _unknown_cookies(cluster: Cluster, cookies: Iterable[str]) -> set[str]:
    missing = set(cookies)
    for table in ("Logical_Flow", "Port_Binding", "Multicast_Group"):
        missing -= set(map(cookie_of, flow_rows(cluster, list(missing), ("_uuid",), table)))
    return missing


def _flow_text(flow: OpenFlow) -> str:
    return ",".join(filter(None, (f"table={flow.table}", f"priority={flow.priority}", flow.match)))


def _matched_port(model: Model, node: str, flow: OpenFlow) -> str:
    for port in bridge(model, node).by_port.values():
        if f"in_port={port.number}" in flow.match.split(",") or _values(flow.match).intersection(
            port.addresses
        ):
            return port.lsp
    return ""


def _values(match: str) -> set[str]:
    return {term.rpartition("=")[2] for term in match.split(",")}
