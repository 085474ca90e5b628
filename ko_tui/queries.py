"""Every command of ko-tui, for the command line, the ``:`` line and MCP. See ``backend/query.py``."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

from ko_tui.i18n import N_

if TYPE_CHECKING:
    from ko_tui.backend.query import Query, Result
    from ko_tui.render.page import Block, Page


class ToolSpec(NamedTuple):
    """How MCP offers a query as a tool. ``purpose`` is for the assistant, and stays English.

    ``name`` is by default that of the command. ``parameters`` maps each parameter to a field; by default they are
    the required arguments. No other field can be set by a client. ``fixed`` are values for other fields.
    ``keep`` are the keys of the result that are cut last. ``as_text`` answers with the rendered lines, which have
    totals and groups, in place of JSON.
    """

    purpose: str
    name: str = ""
    parameters: Mapping[str, str] = {}
    fixed: Mapping[str, Any] = {}
    keep: tuple[str, ...] = ()
    as_text: bool = False


class CommandEntry(NamedTuple):
    """A command. ``query`` and ``renderer`` are ``"module:name"``, so that a command imports only itself."""

    summary: str
    query: str
    renderer: str = ""
    tools: tuple[ToolSpec, ...] = ()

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


_DESTINATION = {"destination": "words", "protocol": "words", "port": "words"}
_CONNECTION = {"source": "words", **_DESTINATION}

QUERIES: dict[str, CommandEntry] = {
    "trace": CommandEntry(
        N_("trace a packet and explain every stage"),
        "ko_tui.backend.trace.query:TraceQuery",
        "ko_tui.render.trace.command:render_trace",
        tools=(
            ToolSpec(
                "Why does a connection fail? Next: fix, when, or follow if it is delivered.",
                parameters=_CONNECTION,
                keep=("verdict", "reason", "headline", "cause", "answer", "notes", "next_steps"),
            ),
            ToolSpec(
                "Which flows nearly matched a dropped packet? Next: fix.",
                name="why_not",
                parameters=_CONNECTION,
                fixed={"why_not": True},
                keep=("verdict", "reason", "headline", "cause", "why_not"),
            ),
        ),
    ),
    "ovn-trace": CommandEntry(
        N_("alias of trace"),
        "ko_tui.backend.trace.query:TraceQuery",
        "ko_tui.render.trace.command:render_trace",
    ),
    "reach": CommandEntry(
        N_("show which pods can connect to a destination"),
        "ko_tui.backend.reach.reach_query:ReachQuery",
        "ko_tui.render.grid:render_reach",
        tools=(
            ToolSpec(
                "Who can connect to a pod or Service? Those that cannot come first. Next: trace.",
                parameters=_DESTINATION,
                as_text=True,
            ),
        ),
    ),
    "why": CommandEntry(
        N_("find out why a pod, an address or a connection fails"),
        "ko_tui.backend.inventory.why:Why",
        "ko_tui.render.why:render_why",
        tools=(
            ToolSpec(
                "Why does a pod have no network, or stay in ContainerCreating? Next: status.", keep=("title",)
            ),
        ),
    ),
    "whois": CommandEntry(
        N_("find the owner of an IP or MAC address"),
        "ko_tui.backend.inventory.whois:Whois",
        "ko_tui.render.whois:render_whois",
        tools=(ToolSpec("Who has an IP or MAC address? Also finds objects by name. Next: trace."),),
    ),
    "pods": CommandEntry(
        N_("list pods with their network state, problems first"),
        "ko_tui.backend.inventory.pods:Pods",
        "ko_tui.render.pods:render_pods",
        tools=(
            ToolSpec("Which pods have a network problem? Next: why, or trace.", fixed={"problems": True}),
        ),
    ),
    "map": CommandEntry(
        N_("show VPCs, subnets and gateways as a tree"),
        "ko_tui.backend.inventory.network_map:NetworkMap",
        "ko_tui.render.network_map:render_map",
        tools=(ToolSpec("Which VPCs, subnets and gateways exist, and how are they connected? Next: trace."),),
    ),
    "test": CommandEntry(
        N_("run a file of connectivity tests"),
        "ko_tui.backend.reach.check_query:Check",
        "ko_tui.render.connectivity:render_check",
        tools=(ToolSpec("Do these connectivity tests pass? Next: trace.", parameters={"tests": "file"}),),
    ),
    "what-if": CommandEntry(
        N_("show which connections a change would break or allow"),
        "ko_tui.backend.what_if.what_if_query:WhatIf",
        "ko_tui.render.what_if:render_what_if",
        tools=(
            ToolSpec(
                "Which connections would a manifest break or allow? Nothing is applied.",
                parameters={"manifests": "file"},
                as_text=True,
            ),
        ),
    ),
    "fix": CommandEntry(
        N_("propose changes that make a connection work"),
        "ko_tui.backend.what_if.fix_query:Fix",
        "ko_tui.render.repairs:render_fix",
        tools=(
            ToolSpec(
                "Which change of an object would make a connection work? Nothing is applied. Patches are for "
                "kubectl patch --type merge. Unless exact is true, a repair has side effects.",
                parameters=_CONNECTION,
                keep=("works", "reason", "cause", "repairs"),
            ),
        ),
    ),
    "follow": CommandEntry(
        N_("count real packets, and find where they are lost"),
        "ko_tui.backend.follow.query:Follow",
        "ko_tui.render.follow:render_follow",
        tools=(
            ToolSpec(
                "Where are the real packets of a connection lost? Needs traffic. Next: drops.",
                parameters=_CONNECTION,
            ),
        ),
    ),
    "when": CommandEntry(
        N_("find the change that broke a connection"),
        "ko_tui.backend.history.queries:When",
        "ko_tui.render.history.connection:render_when",
        tools=(
            ToolSpec(
                "When did a connection start or stop working, and which change caused it? Next: fix.",
                parameters=_CONNECTION,
            ),
        ),
    ),
    "changes": CommandEntry(
        N_("show what changed in the network, and when"),
        "ko_tui.backend.history.queries:Changes",
        "ko_tui.render.history.changes:render_changes",
        tools=(ToolSpec("What changed in the network, and when? Next: when.", parameters={"time": "since"}),),
    ),
    "drops": CommandEntry(
        N_("count dropped packets by node and rule"),
        "ko_tui.backend.drops.query:Drops",
        "ko_tui.render.drops:render_drops",
        tools=(
            ToolSpec(
                "Which packets are dropped on all nodes, and by which rule? Next: trace.",
                parameters={"time": "duration"},
            ),
        ),
    ),
    "acl-sample": CommandEntry(
        N_("show the NetworkPolicy behind an ACL sample of OVN"),
        "ko_tui.backend.drops.acl_samples:AclSample",
        "ko_tui.render.drops:render_acl_sample",
    ),
    "explain": CommandEntry(
        N_("explain a term of OVN, or pasted logs and output"),
        "ko_tui.backend.explain.query:Explain",
        "ko_tui.render.explain.command:render_explain",
        tools=(
            ToolSpec(
                "What does an output or a log of OVN, Open vSwitch, Kube-OVN or a node mean? Next: whois.",
                parameters={"text": "file"},
                as_text=True,
            ),
        ),
    ),
    "mcp": CommandEntry(
        N_("run a read-only MCP server for assistants"),
        "ko_tui.cli.mcp.query:ServeMcp",
    ),
    "status": CommandEntry(
        N_("check the health of the network"),
        "ko_tui.backend.health.query:Status",
        "ko_tui.render.status.health:render_status",
        tools=(
            ToolSpec(
                "Is the network's control plane healthy? Next: why for a pod, trace for a connection.",
                keep=("severity", "headline", "partial", "findings"),
            ),
        ),
    ),
    "nb": CommandEntry(
        N_("NB database: status, kick, backup, dbstatus, restore"),
        "ko_tui.backend.status.database_query:NorthboundQuery",
        "ko_tui.render.database:render_database",
    ),
    "sb": CommandEntry(
        N_("SB database: status, kick, backup, dbstatus"),
        "ko_tui.backend.status.database_query:SouthboundQuery",
        "ko_tui.render.database:render_database",
    ),
    "nbctl": CommandEntry(
        N_("run ovn-nbctl on the NB leader"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "sbctl": CommandEntry(
        N_("run ovn-sbctl on the SB leader"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "icnbctl": CommandEntry(
        N_("run ovn-ic-nbctl on the interconnection leader"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "icsbctl": CommandEntry(
        N_("run ovn-ic-sbctl on the interconnection leader"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "vsctl": CommandEntry(
        N_("run ovs-vsctl on a node"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "ofctl": CommandEntry(
        N_("run ovs-ofctl on a node"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "dpctl": CommandEntry(
        N_("run ovs-dpctl on a node"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "appctl": CommandEntry(
        N_("run ovs-appctl on a node"),
        "ko_tui.backend.operations.tool_query:RunTool",
    ),
    "tcpdump": CommandEntry(
        N_("capture packets of pods, VMs and nodes"),
        "ko_tui.backend.capture.query:Tcpdump",
        "ko_tui.render.capture:render_tcpdump",
    ),
    "diagnose": CommandEntry(
        N_("check the health of Kube-OVN"),
        "ko_tui.backend.health.diagnose_query:Diagnose",
        "ko_tui.render.report:render_diagnosis",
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
        "ko_tui.backend.operations.log_query:Log",
        "ko_tui.render.log_archive:render_log",
    ),
    "reload": CommandEntry(
        N_("restart the components of Kube-OVN, one at a time"),
        "ko_tui.backend.operations.reload_query:Reload",
        "ko_tui.render.operations:render_reload",
    ),
    "perf": CommandEntry(
        N_("measure latency and throughput between nodes; creates pods"),
        "ko_tui.backend.operations.perf.query:Perf",
        "ko_tui.render.perf:render_perf",
    ),
    "cleanup": CommandEntry(
        N_("remove what interrupted runs left in the cluster"),
        "ko_tui.backend.operations.temporary.query:Cleanup",
        "ko_tui.render.operations:render_cleanup",
    ),
    "snapshot": CommandEntry(
        N_("save the state of a cluster to a file"),
        "ko_tui.backend.snapshot.query:SnapshotQuery",
        "ko_tui.render.snapshot:render_snapshot",
    ),
    "rbac": CommandEntry(
        N_("print the RBAC that ko-tui needs"),
        "ko_tui.backend.operations.rbac_query:Rbac",
        "ko_tui.render.page:render_text",
    ),
    "preflight": CommandEntry(
        N_("check what your user is allowed to do"),
        "ko_tui.backend.operations.preflight_query:Preflight",
        "ko_tui.render.operations:render_preflight",
    ),
    "config": CommandEntry(
        N_("print the configuration, with every setting documented"),
        "ko_tui.cli.config:ShowConfig",
        "ko_tui.render.page:render_text",
    ),
}
"""By name. ``cli/help.py`` groups them."""
