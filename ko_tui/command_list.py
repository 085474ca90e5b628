"""Every command of ko-tui, for the command line, the ``:`` line and MCP. See ``backend/commands/query.py``.

A command has the same name in ``backend/commands``, ``render``, ``screens`` and the tests. To remove one, delete those,
and its lines here, in ``screens/registry.py`` and in ``widgets/commands.py``. Then search the keys and the advice of
other commands for its name, and add its replacement to ``removed.py``.

After adding one, run ``make translations record docs``. That records the output of its first example, unless
``tests/unit/outputs/commands.py`` has lines for it.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any, NamedTuple

from ko_tui.texts.i18n import N_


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


class Group(StrEnum):
    """The headings of ``ko-tui --help``."""

    CAUSE = N_("Find the cause")
    LOOK = N_("Inspect")
    KUBECTL_KO = N_("From kubectl ko")
    ADMINISTRATION = N_("Administration")


class CommandEntry(NamedTuple):
    """A command. ``query`` and ``renderer`` are ``"module:name"``, so that a command imports only itself.

    ``examples`` start its help: arguments with the names of the demo, each with a comment or "".
    """

    group: Group | None  # None for an alias, which the help does not list
    summary: str
    query: str
    examples: Mapping[str, str]
    renderer: str = ""
    tools: tuple[ToolSpec, ...] = ()
    synonyms: tuple[str, ...] = ()  # what people type instead; the error suggests this command
    lists: Mapping[str, str] = {}  # the arguments with which it replaces ``kubectl get KIND``, by kind
    all_namespaces: bool = False  # whether its help lists -A


_CONNECTION = dict.fromkeys(("source", "destination", "protocol", "port"), "words")

QUERIES: dict[str, CommandEntry] = {
    "status": CommandEntry(
        Group.CAUSE,
        N_("check the health of the network"),
        query="ko_tui.backend.commands.status.query:Status",
        renderer="ko_tui.render.status.health:render_status",
        synonyms=("health", "cluster-info", "top", "rollout", "componentstatuses", "cs"),
        examples={
            "": N_("Check the network, and list the most serious problems first"),
            "-o prometheus": N_("Print each finding as a metric"),
        },
        tools=(
            ToolSpec(
                "Is the network's control plane healthy? Next: why for a pod, trace for a connection.",
                keep=("severity", "headline", "partial", "findings"),
            ),
        ),
    ),
    "why": CommandEntry(
        Group.CAUSE,
        N_("find out why a pod, an address or a connection fails"),
        query="ko_tui.backend.commands.why.query:Why",
        renderer="ko_tui.render.why:render_why",
        synonyms=("describe", "debug"),
        examples={
            "tenant-b -n vpc2": N_("Find out why a pod has no network"),
            "default/server prod/api tcp 80": N_("Find out why a connection fails"),
            "prod/api:80": N_("Show which pods can connect to a port"),
        },
        tools=(
            ToolSpec(
                "Why does a pod have no network, or stay in ContainerCreating? Next: status.", keep=("title",)
            ),
        ),
    ),
    "trace": CommandEntry(
        Group.CAUSE,
        N_("trace a packet and explain every stage"),
        query="ko_tui.backend.commands.trace.query:TraceQuery",
        renderer="ko_tui.render.trace.command:render_trace",
        examples={
            "default/server prod/api tcp 80": N_("Trace a packet from one pod to another"),
            "client http://web.default.svc.cluster.local -v": N_("Trace to a Service, and print every stage"),
            "sts/web 8.8.8.8 udp 53": N_("Trace from one pod of a workload to an external address"),
        },
        tools=(
            ToolSpec(
                "Why does a connection fail? Next: why_not, changes, or follow if it is delivered.",
                parameters=_CONNECTION,
                keep=("outcome", "reason", "object", "headline", "cause", "notes", "next_steps"),
            ),
            ToolSpec(
                "Which flows nearly matched a dropped packet? Next: changes.",
                name="why_not",
                parameters=_CONNECTION,
                fixed={"why_not": True},
                keep=("outcome", "reason", "object", "headline", "cause", "why_not"),
            ),
        ),
    ),
    "follow": CommandEntry(
        Group.CAUSE,
        N_("count real packets, and find where they are lost"),
        query="ko_tui.backend.commands.follow.query:Follow",
        renderer="ko_tui.render.follow:render_follow",
        examples={
            "default/client svc/web tcp 80 --for 30": N_("Count the packets of a connection for 30 seconds")
        },
        tools=(
            ToolSpec(
                "Where are the real packets of a connection lost? Needs traffic. Next: drops.",
                parameters=_CONNECTION,
            ),
        ),
    ),
    "explain": CommandEntry(
        Group.CAUSE,
        N_("explain an OVN term, or pasted logs, traces and flows"),
        query="ko_tui.backend.commands.explain.query:Explain",
        renderer="ko_tui.render.explain.command:render_explain",
        examples={
            "'reg0[2]'": N_("Look up a table, register, field or action"),
            "registers": N_("Show which tables set and read each register"),
            "ovn-controller.log": N_("Explain a log, a trace or flows; without a file, read standard input"),
            "--match 'ip4 && reg0[7] == 1'": N_("Explain the match of a logical flow"),
        },
        tools=(
            ToolSpec(
                "What does a trace, a flow or a log of OVN, Open vSwitch or Kube-OVN mean? Next: whois.",
                parameters={"text": "file"},
                as_text=True,
            ),
        ),
    ),
    "pods": CommandEntry(
        Group.LOOK,
        N_("list pods with their network state, problems first"),
        query="ko_tui.backend.commands.pods.query:Pods",
        renderer="ko_tui.render.pods:render_pods",
        synonyms=("get", "list", "ls", "all"),
        lists={"Pod": "", "IP": "-o wide", "Node": "^node/", "Namespace": "--by namespace"},
        examples={
            "--problems": N_("List the pods with a network problem, in all namespaces"),
            "-n default -l app=web -o wide": N_("List pods by label, with their MAC address, subnet and VPC"),
            "--field-selector spec.nodeName=kube-ovn-worker": N_("List the pods on a node"),
        },
        all_namespaces=True,
        tools=(
            ToolSpec("Which pods have a network problem? Next: why, or trace.", fixed={"problems": True}),
        ),
    ),
    "whois": CommandEntry(
        Group.LOOK,
        N_("find the owner of an IP or MAC address"),
        query="ko_tui.backend.commands.whois.query:Whois",
        renderer="ko_tui.render.whois:render_whois",
        synonyms=("lookup", "find"),
        lists={"VirtualMachine": "vm", "VirtualMachineInstance": "vm"},
        examples={
            "203.0.113.10": N_("Find the owner of an address"),
            "subnets": N_("List the objects of a kind"),
        },
        tools=(ToolSpec("Who has an IP or MAC address? Also finds objects by name. Next: trace."),),
    ),
    "drops": CommandEntry(
        Group.LOOK,
        N_("count dropped packets by node and rule"),
        query="ko_tui.backend.commands.drops.query:Drops",
        renderer="ko_tui.render.drops:render_drops",
        examples={
            "": N_("Read the drop counters once"),
            "-w": N_("Watch the rates until Ctrl-C"),
            "--for 30s --node kube-ovn-worker": N_("Count the drops on one node for 30 seconds"),
        },
        tools=(
            ToolSpec(
                "Which packets are dropped on all nodes, and by which rule? Next: trace.",
                parameters={"time": "duration"},
            ),
        ),
    ),
    "changes": CommandEntry(
        Group.LOOK,
        N_("show what changed in the network, and when"),
        query="ko_tui.backend.commands.changes.query:Changes",
        renderer="ko_tui.render.changes:render_changes",
        synonyms=("events", "event", "ev", "history"),
        examples={
            "--since 2h": N_("List the changes of the last two hours"),
            "svc/default/empty": N_("List the changes of one object"),
        },
        all_namespaces=True,
        tools=(
            ToolSpec("What changed in the network, and when? Next: trace.", parameters={"time": "since"}),
        ),
    ),
    "nb": CommandEntry(
        Group.KUBECTL_KO,
        N_("NB database: status, kick, backup, dbstatus, restore"),
        query="ko_tui.backend.commands.ko.database.query:NorthboundQuery",
        renderer="ko_tui.render.ko.database:render_database",
        examples={"status": "", "backup nb.db": ""},
    ),
    "sb": CommandEntry(
        Group.KUBECTL_KO,
        N_("SB database: status, kick, backup, dbstatus"),
        query="ko_tui.backend.commands.ko.database.query:SouthboundQuery",
        renderer="ko_tui.render.ko.database:render_database",
        examples={"status": "", "backup sb.db": ""},
    ),
    "nbctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovn-nbctl on the NB leader"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"show": "", "lr-route-list ovn-cluster": ""},
    ),
    "sbctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovn-sbctl on the SB leader"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"show": "", "lflow-list ovn-default": ""},
    ),
    "icnbctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovn-ic-nbctl on the interconnection leader"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"show": ""},
    ),
    "icsbctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovn-ic-sbctl on the interconnection leader"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"show": ""},
    ),
    "vsctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovs-vsctl on a node"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"kube-ovn-worker show": ""},
    ),
    "ofctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovs-ofctl on a node"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"kube-ovn-worker dump-flows br-int": ""},
    ),
    "dpctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovs-dpctl on a node"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"kube-ovn-worker show": ""},
    ),
    "appctl": CommandEntry(
        Group.KUBECTL_KO,
        N_("run ovs-appctl on a node"),
        query="ko_tui.backend.commands.ko.tools.query:RunTool",
        examples={"kube-ovn-worker dpif/show": ""},
    ),
    "log": CommandEntry(
        Group.KUBECTL_KO,
        N_("collect logs of every node into one archive"),
        query="ko_tui.backend.commands.ko.log.query:Log",
        renderer="ko_tui.render.ko.log:render_log",
        examples={"all -o logs.tar.gz": ""},
    ),
    "tcpdump": CommandEntry(
        Group.KUBECTL_KO,
        N_("capture packets of pods, VMs and nodes"),
        query="ko_tui.backend.commands.ko.tcpdump.query:Tcpdump",
        renderer="ko_tui.render.ko.tcpdump:render_tcpdump",
        examples={"default/client -c 10 udp port 53": "", "default/client -w client.pcap": ""},
    ),
    "diagnose": CommandEntry(
        Group.KUBECTL_KO,
        N_("check the health of Kube-OVN"),
        query="ko_tui.backend.commands.ko.diagnose.query:Diagnose",
        renderer="ko_tui.render.ko.diagnose:render_diagnosis",
        examples={"all": "", "node kube-ovn-worker --no-probes": ""},
    ),
    "env-check": CommandEntry(
        Group.KUBECTL_KO,
        N_("check node settings that cause known problems"),
        query="ko_tui.backend.commands.ko.env_check:EnvCheck",
        renderer="ko_tui.render.report:render_report",
        examples={"--all": ""},
    ),
    "tuning": CommandEntry(
        Group.KUBECTL_KO,
        N_("check the performance settings of every node"),
        query="ko_tui.backend.commands.ko.tuning.query:Tuning",
        renderer="ko_tui.render.ko.tuning:render_tuning",
        examples={"check": ""},
    ),
    "reload": CommandEntry(
        Group.KUBECTL_KO,
        N_("restart the components of Kube-OVN, one at a time"),
        query="ko_tui.backend.commands.ko.reload.query:Reload",
        renderer="ko_tui.render.ko.reload:render_reload",
        examples={"--allow-write": ""},
    ),
    "acl-sample": CommandEntry(
        Group.KUBECTL_KO,
        N_("show the NetworkPolicy behind an OVN ACL sample"),
        query="ko_tui.backend.commands.ko.acl_sample:AclSample",
        renderer="ko_tui.render.ko.acl_sample:render_acl_sample",
        examples={"decode 0x640abcde000000c8": "", "listen --node kube-ovn-worker": ""},
    ),
    "snapshot": CommandEntry(
        Group.ADMINISTRATION,
        N_("save the state of a cluster to a file"),
        query="ko_tui.backend.commands.snapshot.query:SnapshotQuery",
        renderer="ko_tui.render.snapshot:render_snapshot",
        examples={
            "save incident.kosnap --redact": "",
            "save incident.kosnap --connection 'client svc/web tcp 80' --probe": "",
            "show incident.kosnap": "",
        },
    ),
    "cleanup": CommandEntry(
        Group.ADMINISTRATION,
        N_("remove what interrupted runs left in the cluster"),
        query="ko_tui.backend.commands.admin.cleanup:Cleanup",
        renderer="ko_tui.render.admin.cleanup:render_cleanup",
        examples={"": "", "--allow-write": ""},
    ),
    "rbac": CommandEntry(
        Group.ADMINISTRATION,
        N_("print the RBAC that ko-tui needs"),
        query="ko_tui.backend.commands.admin.rbac:Rbac",
        renderer="ko_tui.render.page:render_text",
        examples={"--read-only --group sre": ""},
    ),
    "preflight": CommandEntry(
        Group.ADMINISTRATION,
        N_("check what your user is allowed to do"),
        query="ko_tui.backend.commands.admin.preflight:Preflight",
        renderer="ko_tui.render.admin.preflight:render_preflight",
        synonyms=("auth", "can-i"),
        examples={"--as jane": ""},
    ),
    "config": CommandEntry(
        Group.ADMINISTRATION,
        N_("print the configuration, with every setting documented"),
        query="ko_tui.cli.config:ShowConfig",
        renderer="ko_tui.render.page:render_text",
        examples={"--defaults": "", "--keys": ""},
    ),
    "mcp": CommandEntry(
        Group.ADMINISTRATION,
        N_("run a read-only MCP server for assistants"),
        query="ko_tui.cli.mcp.query:ServeMcp",
        examples={"--context prod": ""},
    ),
    "ovn-trace": CommandEntry(
        None,
        N_("alias of trace"),
        query="ko_tui.backend.commands.trace.query:TraceQuery",
        renderer="ko_tui.render.trace.command:render_trace",
        examples={"default/client 10.16.0.11 icmp --raw": N_("Print the raw output of ovn-trace")},
    ),
}
"""By name, in the order of the help."""


def commands_in(group: Group) -> list[str]:
    """Return the names of the commands under a heading of the help."""
    return [name for name, command in QUERIES.items() if command.group is group]
