"""x"""

from __future__ import annotations

import secrets
import time
from collections.abc import Mapping, Sequence
from functools import partial

from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import ask_all
from ko_tui.backend.cluster.connection import Connection, check
from ko_tui.backend.cluster.pods import OVS_LABELS, node_of
from ko_tui.backend.guard.tables import OWN_FLOWS
from ko_tui.backend.operations.temporary.collectors import (
    ABOVE_LAST,
    BRIDGE,
    COLLECTOR,
    COLLECTOR_SET,
    DOMAIN,
    LABEL,
    OPTIONS_ID,
    OWNER_ID,
    TABLE_ID,
    UNTIL_ID,
    collector_sets,
    global_options,
    set_options,
)
from ko_tui.backend.operations.temporary.journal import (
    ChangedSetting,
)
from ko_tui.backend.operations.temporary.manifests import (
    local_user,
)
from ko_tui.backend.operations.temporary.pods import POLL_SECONDS
from ko_tui.backend.operations.temporary.run import TemporaryObjects, require_write_access
from ko_tui.backend.source import (
    Cancel,
)
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_line
from ko_tui.util.regex import regex

# While NB_Global names a collector set (``debug_drop_collector_set``, ovn-nb(5)), each flow that drops also reports the
# packet to the IPFIX collectors of that set on its node (Flow_Sample_Collector_Set in ovs-vswitchd.conf.db(5)). Here
# the only collector of a node is on its loopback. Every change is in the journal of the run before it is made.

OWN_DOMAIN = "1"  # any number below 255
OLDEST = (22, 12)
MAX_NODES = 30  # each takes one of the long execs that a session has
READY_SECONDS = 30.0  # within which a node has the flows that sample
EFFECT = (
    tr(
        "Turns on OVN's drop sampling: two options of the northbound database, and a collector "
        "on the loopback of each node."
    ),
    tr("OVN replaces its flows that drop, so their counters restart at 0."),
    tr("Each dropped packet costs ovs-vswitchd some CPU time."),
    tr("Everything is restored at the end."),
)
_RELEASE = regex(r"^(\d\d)\.(\d\d)\b")


class SamplingInUseError(ClusterError):
    """Somebody else receives the samples."""

    title = N_("Drop sampling is in use")


class SamplingPlan(Struct, frozen=True):
    """``number``: of the collector set. ``options``: what changes in NB_Global; none when it names the set already."""

    nodes: tuple[str, ...]
    number: int
    options: tuple[ChangedSetting, ...]

    target = "drops"  # what a person types to agree

    effect = "\n".join(EFFECT)


def plan_sampling(cluster: Connection, nodes: Sequence[str] = ()) -> SamplingPlan:
    """Return what to change for samples from ``nodes`` (all when empty).

    Raises UsageError for an unknown node or an old OVN, SamplingInUse, and the errors of the source.
    """
    require_write_access(cluster, tr("Drop sampling changes the configuration of OVN"))
    present = sorted({node_of(pod) for pod in cluster.app_pods(*OVS_LABELS)} - {""})
    for node in nodes:
        if node not in present:
            raise UsageError(
                tr("Node {node} has no Open vSwitch pod.", node=node),
                tr("Nodes: {present}", present=", ".join(present)),
            )
    chosen = tuple(nodes or present)
    if len(chosen) > MAX_NODES:
        raise UsageError(
            tr("{count} nodes are too many to receive from at once.", count=len(chosen)),
            tr("Name up to {most} of them: --node NAME", most=MAX_NODES),
        )
    options = global_options(cluster)
    release = _RELEASE.match(options.get("northd_internal_version", ""))
    if release is not None and (int(release[1]), int(release[2])) < OLDEST:
        raise UsageError(
            tr(
                "This cluster runs OVN {release}. Drop sampling needs OVN 22.12 or later.", release=release[0]
            ),
            tr("Without --packets, drops counts the packets of each rule."),
        )
    used = options.get(COLLECTOR_SET, "0")
    if used != "0":
        _check_unused(cluster, present, used)
        return SamplingPlan(chosen, int(used), ())
    number = 1 + secrets.randbelow(2**31 - 1)
    wanted = {COLLECTOR_SET: str(number)}
    if options.get(DOMAIN, "0") == "0":
        wanted[DOMAIN] = OWN_DOMAIN
    changes = tuple(ChangedSetting("", name, value, options.get(name, "")) for name, value in wanted.items())
    return SamplingPlan(chosen, number, changes)


def _check_unused(cluster: Connection, nodes: Sequence[str], number: str) -> None:
    """Raise SamplingInUse when a node has a collector set of that number: a second collector would get no templates."""
    for node, answer in ask_all(nodes, partial(collector_sets, cluster, condition=f"id={number}")):
        if isinstance(answer, KoError) or not answer:
            continue
        run = (answer[0]["external_ids"] or {}).get(LABEL)
        if run:
            raise SamplingInUseError(
                tr("Another ko-tui receives the dropped packets, or was killed while it did."),
                tr("Wait for it. If none runs: ko-tui --allow-write cleanup"),
            )
        raise SamplingInUseError(
            tr(
                "Collector set {number} on {node} receives the dropped packets already.",
                number=number,
                node=node,
            ),
            tr("Read them at its collector, or remove {option} from NB_Global first.", option=COLLECTOR_SET),
        )


def enable_sampling(run: TemporaryObjects, plan: SamplingPlan, ports: Mapping[str, int]) -> dict[str, str]:
    """Have the dropped packets of each node sent to a UDP port of its loopback; return node -> why that failed."""
    run.change(plan.options)
    answers = dict(ask_all(ports, lambda node: _add_collector(run, plan, node, ports[node])))
    failed = {node: answer.what for node, answer in answers.items() if isinstance(answer, KoError)}
    if plan.options and len(failed) < len(ports):
        set_options(run.cluster, {setting.name: setting.value for setting in plan.options})
    return failed


def _own_flows(cluster: Connection, node: str) -> list[OpenFlow]:
    """Return the flows that ovn-controller makes by itself."""
    argv = ("ovs-ofctl", "--timeout=10", "--no-stats", "dump-flows", BRIDGE, OWN_FLOWS)
    lines = check(cluster.run(cluster.ovs(node), argv, timeout=15)).stdout.splitlines()
    return [parse_line(line) for line in lines if "actions=" in line]


def table_behind_tunnels(cluster: Connection, node: str) -> int:
    """Return the table where OVN drops what it has sent through a tunnel, and finds no receiver for here; 0 for none.

    Its number differs by release. Three tables end with a drop that ovn-controller adds by itself: where packets come
    in, this one, and where they leave for an interface (physical.c of OVN 22.12 to 26.03).
    """
    tables = {
        flow.table or 0
        for flow in _own_flows(cluster, node)
        if not flow.match and not flow.priority and flow.actions.startswith(("drop", "sample("))
    }
    return sorted(tables)[1] if len(tables) == 3 and 0 in tables else 0


def _add_collector(run: TemporaryObjects, plan: SamplingPlan, node: str, port: int) -> None:
    """Add a collector set, behind a flow that keeps tunnelled packets out of the samples: those are no drops."""
    table = table_behind_tunnels(run.cluster, node)
    run.change([ChangedSetting(node, COLLECTOR, str(table))])
    notes = {
        LABEL: run.run,
        OWNER_ID: local_user(),
        UNTIL_ID: run.until,
        OPTIONS_ID: " ".join(setting.name for setting in plan.options),
        TABLE_ID: table,
    }
    pod = run.cluster.ovs(node)
    if table:
        flow = f"table={table},priority={ABOVE_LAST},actions=drop"
        argv: tuple[str, ...] = ("ovs-ofctl", "--timeout=10", "add-flow", BRIDGE, flow)
        check(run.cluster.run(pod, argv, timeout=15, writes=True))
    argv = (
        "ovs-vsctl", "--no-wait", "--timeout=10",  # waiting would raise next_cfg
        "--", "--id=@bridge", "get", "Bridge", BRIDGE,
        "--", "--id=@ipfix", "create", "IPFIX", f'targets="127.0.0.1:{port}"',
        "--", "create", "Flow_Sample_Collector_Set", f"id={plan.number}", "bridge=@bridge", "ipfix=@ipfix",
        *(f'external_ids:{name}="{value}"' for name, value in notes.items()),
    )  # fmt: skip
    check(run.cluster.run(pod, argv, timeout=15, writes=True))


def wait_for_flows(cluster: Connection, nodes: Sequence[str], number: int, cancel: Cancel) -> list[str]:
    """Wait until the flows of each node sample; return the nodes where they do not within READY_SECONDS.

    Cancelled, it returns none.
    """
    deadline = time.monotonic() + READY_SECONDS
    sample = f"collector_set_id={number},"

    def samples(node: str) -> bool:
        while not cancel.cancelled and time.monotonic() < deadline:
            # These are written together with those of the databases.
            if any(sample in flow.actions for flow in _own_flows(cluster, node)):
                return True
            cancel.wait(POLL_SECONDS)
        return False

    late = sorted(node for node, answer in ask_all(nodes, samples) if answer is not True)
    return [] if cancel.cancelled else late
