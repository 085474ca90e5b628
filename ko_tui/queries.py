"""Every command of ko-tui, for the command line, the ``:`` line and MCP. See ``backend/query.py``."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

from ko_tui.i18n import N_

if TYPE_CHECKING:
    from ko_tui.backend.query import Query, Result
    from ko_tui.render.page import Block, Page


class CommandEntry(NamedTuple):
    """A command. ``query`` and ``renderer`` are ``"module:name"``, so that a command imports only itself."""

    summary: str
    query: str
    renderer: str = ""

    def load_query(self) -> type[Query[Result]]:
        """Import and return the class of the query."""
        query: type[Query[Result]] = _load(self.query)
        return query

    def load_renderer(self) -> Callable[[Any, Any, Page], Iterable[Block]]:
        """Import and return the function that renders a result."""
        renderer: Callable[[Any, Any, Page], Iterable[Block]] = _load(self.renderer)
        return renderer


def _load(reference: str) -> Any:
    module, _, name = reference.partition(":")
    return getattr(import_module(module), name)


QUERIES: dict[str, CommandEntry] = {
    "trace": CommandEntry(
        N_("trace a packet and explain every stage"),
        "ko_tui.backend.trace.query:TraceQuery",
        "ko_tui.render.trace.command:render_trace",
    ),
    "ovn-trace": CommandEntry(
        N_("alias of trace"),
        "ko_tui.backend.trace.query:TraceQuery",
        "ko_tui.render.trace.command:render_trace",
    ),
    "reach": CommandEntry(
        N_("show which pods can connect to a destination, and why others cannot"),
        "ko_tui.backend.reach.reach_query:ReachQuery",
        "ko_tui.render.grid:render_reach",
    ),
    "why": CommandEntry(
        N_("show why a pod has no network, and what to do"),
        "ko_tui.backend.inventory.why:Why",
        "ko_tui.render.report:render_why",
    ),
    "whois": CommandEntry(
        N_("show who has an address: pod, Service, node, EIP, gateway, or that it is free"),
        "ko_tui.backend.inventory.whois:Whois",
        "ko_tui.render.whois:render_whois",
    ),
    "pods": CommandEntry(
        N_("list pods with the state of their network, problems first"),
        "ko_tui.backend.inventory.pods:Pods",
        "ko_tui.render.pods:render_pods",
    ),
    "map": CommandEntry(
        N_("show VPCs, subnets, gateways and physical networks as a tree"),
        "ko_tui.backend.inventory.network_map:NetworkMap",
        "ko_tui.render.network_map:render_map",
    ),
    "check": CommandEntry(
        N_("check who can connect to what against a file of tests"),
        "ko_tui.backend.reach.check_query:Check",
        "ko_tui.render.connectivity:render_check",
    ),
    "what-if": CommandEntry(
        N_("show which connections a change would break or allow"),
        "ko_tui.backend.what_if.what_if_query:WhatIf",
        "ko_tui.render.what_if:render_what_if",
    ),
    "fix": CommandEntry(
        N_("show which objects to change so that a connection works"),
        "ko_tui.backend.what_if.fix_query:Fix",
        "ko_tui.render.repairs:render_fix",
    ),
    "follow": CommandEntry(
        N_("count real packets at each point of the path, and show where they are lost"),
        "ko_tui.cli.follow",
    ),
    "when": CommandEntry(
        N_("show since when a connection works or not, and by which change"),
        "ko_tui.cli.when",
    ),
    "changes": CommandEntry(
        N_("show what changed in the network, and when"),
        "ko_tui.cli.changes",
    ),
    "drops": CommandEntry(
        N_("show dropped packets on all nodes, with the rule behind each drop"),
        "ko_tui.cli.drops",
    ),
    "acl-sample": CommandEntry(
        N_("show the NetworkPolicy behind an ACL sample of OVN"),
        "ko_tui.cli.acl_sample",
    ),
    "explain": CommandEntry(
        N_("explain OVN or OVS output, a match or an action; works offline"),
        "ko_tui.backend.explain.query:Explain",
        "ko_tui.render.explain.command:render_explain",
    ),
    "mcp": CommandEntry(
        N_("answer assistants, by the Model Context Protocol; read-only"),
        "ko_tui.cli.mcp",
    ),
    "status": CommandEntry(
        N_("show control plane health; the exit status suits monitoring"),
        "ko_tui.backend.status.query:Status",
        "ko_tui.render.status.health:render_status",
    ),
    "nb": CommandEntry(
        N_("NB database: status, kick, backup, dbstatus, restore"),
        "ko_tui.cli.database",
    ),
    "sb": CommandEntry(
        N_("SB database: status, kick, backup, dbstatus"),
        "ko_tui.cli.database",
    ),
    "nbctl": CommandEntry(
        N_("run ovn-nbctl on the NB leader"),
        "ko_tui.cli.tool",
    ),
    "sbctl": CommandEntry(
        N_("run ovn-sbctl on the SB leader"),
        "ko_tui.cli.tool",
    ),
    "icnbctl": CommandEntry(
        N_("run ovn-ic-nbctl on the interconnection leader"),
        "ko_tui.cli.tool",
    ),
    "icsbctl": CommandEntry(
        N_("run ovn-ic-sbctl on the interconnection leader"),
        "ko_tui.cli.tool",
    ),
    "vsctl": CommandEntry(
        N_("run ovs-vsctl on a node"),
        "ko_tui.cli.tool",
    ),
    "ofctl": CommandEntry(
        N_("run ovs-ofctl on a node"),
        "ko_tui.cli.tool",
    ),
    "dpctl": CommandEntry(
        N_("run ovs-dpctl on a node"),
        "ko_tui.cli.tool",
    ),
    "appctl": CommandEntry(
        N_("run ovs-appctl on a node"),
        "ko_tui.cli.tool",
    ),
    "tcpdump": CommandEntry(
        N_("capture packets of pods, VMs and nodes"),
        "ko_tui.cli.tcpdump",
    ),
    "diagnose": CommandEntry(
        N_("check the health of Kube-OVN"),
        "ko_tui.backend.status.diagnose_query:Diagnose",
        "ko_tui.render.report:render_report",
    ),
    "env-check": CommandEntry(
        N_("check node settings that cause known problems"),
        "ko_tui.backend.operations.env_check:EnvCheck",
        "ko_tui.render.report:render_report",
    ),
    "tuning": CommandEntry(
        N_("check the performance settings of every node"),
        "ko_tui.backend.operations.tuning:Tuning",
        "ko_tui.render.report:render_tuning",
    ),
    "log": CommandEntry(
        N_("collect logs of every node into one archive"),
        "ko_tui.cli.log",
    ),
    "reload": CommandEntry(
        N_("restart the components of Kube-OVN, one at a time"),
        "ko_tui.cli.reload",
    ),
    "perf": CommandEntry(
        N_("measure latency and throughput between nodes; creates pods"),
        "ko_tui.cli.perf",
    ),
    "cleanup": CommandEntry(
        N_("remove leftovers of interrupted runs of ko-tui"),
        "ko_tui.cli.cleanup",
    ),
    "snapshot": CommandEntry(
        N_("save the state of a cluster to a file"),
        "ko_tui.cli.snapshot",
    ),
    "rbac": CommandEntry(
        N_("print the RBAC that ko-tui needs"),
        "ko_tui.cli.rbac",
    ),
    "preflight": CommandEntry(
        N_("check what your user is allowed to do"),
        "ko_tui.cli.preflight",
    ),
    "config": CommandEntry(
        N_("print the configuration, with every setting documented"),
        "ko_tui.cli.config",
    ),
}
"""By name, in the order of ``ko-tui --help``."""
