"""Turn on the drop sampling of OVN for the duration of a run.

While NB_Global names a collector set (``debug_drop_collector_set``, ovn-nb(5)), each flow that drops a packet also
reports it to the IPFIX collectors of that set on its node. ko-tui adds one collector, on the loopback of the node.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Mapping, Sequence
from functools import partial

from msgspec import Struct

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.guard.tables import OWN_FLOWS
from ko_tui.backend.access.source import (
    Cancel,
)
from ko_tui.backend.commands.operations.temporary.collectors import (
    BRIDGE,
    COLLECTOR,
    COLLECTOR_SET,
    DOMAIN,
    FLOW_PRIORITY,
    OPTIONS_KEY,
    OWNER_KEY,
    RUN_KEY,
    TABLE_KEY,
    UNTIL_KEY,
    collector_sets,
    global_options,
    ovs_nodes,
    run_on_node,
    set_options,
)
from ko_tui.backend.commands.operations.temporary.journal import (
    ChangedSetting,
)
from ko_tui.backend.commands.operations.temporary.manifests import (
    local_user,
)
from ko_tui.backend.commands.operations.temporary.pods import POLL_SECONDS
from ko_tui.backend.commands.operations.temporary.run import TemporaryObjects, require_write_access
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_line
from ko_tui.util.regex import regex

OBSERVATION_DOMAIN = "1"  # Any number below 255 works.
OLDEST_RELEASE = (22, 12)
MAX_NODES = 30  # Each node takes one of the long-running execs of a session.
READY_SECONDS = 30.0  # How long a node may take to install the flows that sample.
_RELEASE = regex(r"^(\d\d)\.(\d\d)\b")


class SamplingInUseError(ClusterError):
    """Another collector receives the samples."""

    title = N_("Drop sampling is in use")


class SamplingPlan(Struct, frozen=True):
    """The nodes, the ID of the collector set, and the changes to NB_Global: none if it names the set already."""

    nodes: tuple[str, ...]
    number: int
    options: tuple[ChangedSetting, ...]

    target = "drops"
    """What the user types to confirm."""

    @property
    def effect(self) -> str:
        """The text of the confirmation, one sentence on each line."""
        lines = (
            tr(
                "Turns on OVN's drop sampling: two options of the northbound database, and a collector "
                "on the loopback of each node."
            ),
            tr("OVN replaces its drop flows, so their counters restart at 0."),
            tr("Each dropped packet costs ovs-vswitchd some CPU time."),
            tr("Everything is restored at the end."),
        )
        return "\n".join(lines)


def plan_sampling(cluster: Cluster, nodes: Sequence[str] = ()) -> SamplingPlan:
    """Return what must change to get samples from ``nodes``, or from all nodes if none are given.

    Raises UsageError for an unknown node or an old OVN, SamplingInUseError, and other ClusterErrors.
    """
    require_write_access(cluster, tr("Drop sampling changes the OVN configuration"))
    all_nodes = ovs_nodes(cluster)
    selected = _select_nodes(nodes, all_nodes)
    options = global_options(cluster)
    _check_release(options.get("northd_internal_version", ""))
    configured = options.get(COLLECTOR_SET, "0")
    if configured != "0":
        _check_unused(cluster, all_nodes, configured)
        return SamplingPlan(selected, int(configured), ())
    number = 1 + secrets.randbelow(2**31 - 1)
    values = {COLLECTOR_SET: str(number)}
    if options.get(DOMAIN, "0") == "0":
        values[DOMAIN] = OBSERVATION_DOMAIN
    changes = tuple(ChangedSetting("", name, value, options.get(name, "")) for name, value in values.items())
    return SamplingPlan(selected, number, changes)


def _select_nodes(named: Sequence[str], all_nodes: Sequence[str]) -> tuple[str, ...]:
    for node in named:
        if node not in all_nodes:
            raise UsageError(
                tr("Node {node} has no Open vSwitch pod.", node=node),
                tr("Nodes: {present}", present=", ".join(all_nodes)),
            )
    selected = tuple(named or all_nodes)
    if len(selected) > MAX_NODES:
        raise UsageError(
            tr("Cannot receive from {count} nodes at once.", count=len(selected)),
            tr("Choose up to {most} of them: --node NAME", most=MAX_NODES),
        )
    return selected


def _check_release(northd_version: str) -> None:
    release = _RELEASE.match(northd_version)
    if release is not None and (int(release[1]), int(release[2])) < OLDEST_RELEASE:
        raise UsageError(
            tr(
                "This cluster runs OVN {release}. Drop sampling needs OVN 22.12 or later.", release=release[0]
            ),
            tr("Without --packets, drops counts the packets of each rule."),
        )


def _check_unused(cluster: Cluster, nodes: Sequence[str], number: str) -> None:
    """Raise SamplingInUseError if a node has this collector set: a second collector would get no IPFIX templates."""
    for node, rows in map_parallel(nodes, partial(collector_sets, cluster, condition=f"id={number}")):
        if isinstance(rows, KoError) or not rows:
            continue
        if (rows[0]["external_ids"] or {}).get(RUN_KEY):
            raise SamplingInUseError(
                tr("Another ko-tui process is receiving the dropped packets, or was killed while doing so."),
                tr("Wait for it. If none is running: ko-tui --allow-write cleanup"),
            )
        raise SamplingInUseError(
            tr(
                "Collector set {number} on {node} already receives the dropped packets.",
                number=number,
                node=node,
            ),
            tr("Read them at its collector, or remove {option} from NB_Global first.", option=COLLECTOR_SET),
        )


def enable_sampling(run: TemporaryObjects, plan: SamplingPlan, ports: Mapping[str, int]) -> dict[str, str]:
    """Send the samples of each node in ``ports`` to that UDP port of its loopback. Return the errors by node."""
    run.record(plan.options)
    outcomes = map_parallel(ports, lambda node: _add_collector(run, plan, node, ports[node]))
    failed = {node: outcome.what for node, outcome in outcomes if isinstance(outcome, KoError)}
    if plan.options and len(failed) < len(ports):
        set_options(run.cluster, {option.name: option.value for option in plan.options})
    return failed


def table_behind_tunnels(cluster: Cluster, node: str) -> int:
    """Return the table that drops the local copy of a packet after it was sent into a tunnel; 0 if it is not found.

    Its number depends on the release. Three tables end with a drop that ovn-controller adds: the one where packets
    enter, this one, and the one where they leave for an interface (physical.c of OVN 22.12 to 26.03).
    """
    tables = {
        flow.table or 0
        for flow in _physical_flows(cluster, node)
        if not flow.match and not flow.priority and flow.actions.startswith(("drop", "sample("))
    }
    return sorted(tables)[1] if len(tables) == 3 and 0 in tables else 0


def _physical_flows(cluster: Cluster, node: str) -> list[OpenFlow]:
    """Return the flows of a node that do not come from a logical flow."""
    output = run_on_node(
        cluster, node, ("ovs-ofctl", "--timeout=10", "--no-stats", "dump-flows", BRIDGE, OWN_FLOWS)
    )
    return [parse_line(line) for line in output.splitlines() if "actions=" in line]


def _add_collector(run: TemporaryObjects, plan: SamplingPlan, node: str, port: int) -> None:
    """Add a collector set to a node. A flow before it keeps tunnelled packets, which are not lost, from the samples."""
    table = table_behind_tunnels(run.cluster, node)
    run.record([ChangedSetting(node, COLLECTOR, str(table))])
    if table:
        flow = f"table={table},priority={FLOW_PRIORITY},actions=drop"
        run_on_node(run.cluster, node, ("ovs-ofctl", "--timeout=10", "add-flow", BRIDGE, flow), writes=True)
    external_ids = {
        RUN_KEY: run.run,
        OWNER_KEY: local_user(),
        UNTIL_KEY: run.until,
        OPTIONS_KEY: " ".join(option.name for option in plan.options),
        TABLE_KEY: table,
    }
    argv = ["ovs-vsctl", "--no-wait", "--timeout=10"]  # Waiting would raise next_cfg.
    argv += ["--", "--id=@bridge", "get", "Bridge", BRIDGE]
    argv += ["--", "--id=@ipfix", "create", "IPFIX", f'targets="127.0.0.1:{port}"']
    argv += [
        "--",
        "create",
        "Flow_Sample_Collector_Set",
        f"id={plan.number}",
        "bridge=@bridge",
        "ipfix=@ipfix",
    ]
    argv += [f'external_ids:{name}="{value}"' for name, value in external_ids.items()]
    run_on_node(run.cluster, node, argv, writes=True)


def wait_for_flows(cluster: Cluster, nodes: Sequence[str], number: int, cancel: Cancel) -> list[str]:
    """Wait until the flows of each node sample to the collector set ``number``.

    Return the nodes that are not ready after READY_SECONDS; none if it was cancelled.
    """
    deadline = time.monotonic() + READY_SECONDS
    sample_action = f"collector_set_id={number},"

    def wait_for_node(node: str) -> bool:
        while not cancel.cancelled and time.monotonic() < deadline:
            # ovn-controller installs these together with the logical flows, and they are few.
            if any(sample_action in flow.actions for flow in _physical_flows(cluster, node)):
                return True
            cancel.wait(POLL_SECONDS)
        return False

    late = sorted(node for node, is_ready in map_parallel(nodes, wait_for_node) if is_ready is not True)
    return [] if cancel.cancelled else late
