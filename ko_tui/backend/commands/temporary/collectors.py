"""Find and remove what the drop sampling of ko-tui 0.2.0 left: options of NB_Global, and collector sets on nodes.

Source: ovn-nb(5), and Flow_Sample_Collector_Set in ovs-vswitchd.conf.db(5).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.replicas.row_query import TOOL_SECONDS
from ko_tui.backend.access.source import (
    NODES,
)
from ko_tui.backend.commands.temporary.journal import (
    ChangedSetting,
)
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.rows import Row, parse_table

BRIDGE = "br-int"
COLLECTOR_SET = "debug_drop_collector_set"
DOMAIN = "debug_drop_domain_id"
COLLECTOR = "collector set"
"""The name of a node's ChangedSetting. Its value is the OpenFlow table that got a flow, or "0"."""
FLOW_PRIORITY = 1
"""The priority of that flow: just above the last flow of OVN."""

# Keys in the external_ids of a collector set that ko-tui created.
RUN_KEY = "ko-tui"
OWNER_KEY = "ko-tui-owner"
UNTIL_KEY = "ko-tui-until"
OPTIONS_KEY = "ko-tui-options"
TABLE_KEY = "ko-tui-table"

_COLLECTOR_TABLE = "Flow_Sample_Collector_Set"


def global_options(cluster: Cluster) -> Mapping[str, str]:
    """Return the current options of NB_Global, without using the cache."""
    rows = cluster.fresh_rows("nb", "NB_Global", ("options",))
    return dict(rows[0]["options"] or {}) if rows else {}


def _set_options(cluster: Cluster, values: Mapping[str, str]) -> None:
    """Set options of NB_Global in one transaction. An option with the value "" is removed."""
    assignments = [f"options:{name}={value}" for name, value in values.items() if value]
    commands = ["--", "set", "NB_Global", ".", *assignments] if assignments else []
    for name, value in values.items():
        if not value:
            commands += ["--", "remove", "NB_Global", ".", "options", name]
    argv = ("ovn-nbctl", f"--timeout={TOOL_SECONDS}", *commands)
    run, _ = cluster.run_on_leader("nb", lambda _: argv, timeout=TOOL_SECONDS + 5, writes=True)
    require_success(run)


def _run_on_node(cluster: Cluster, node: str, argv: Sequence[str], *, writes: bool = False) -> str:
    """Run a tool in the Open vSwitch pod of a node and return its output. Raises a ClusterError if it fails."""
    return require_success(cluster.run(cluster.ovs(node), tuple(argv), timeout=15, writes=writes)).stdout


def collector_sets(cluster: Cluster, node: str, *, condition: str) -> list[Row]:
    """Return ``_uuid`` and ``external_ids`` of a node's collector sets that meet a condition of ovs-vsctl find."""
    options = ("--timeout=10", "--format=json", "--columns=_uuid,external_ids")
    return parse_table(
        _run_on_node(cluster, node, ("ovs-vsctl", *options, "find", _COLLECTOR_TABLE, condition))
    )


def restore_settings(cluster: Cluster, run: str, settings: Sequence[ChangedSetting]) -> list[str]:
    """Restore the settings of a run, and return a message for each one that could not be restored."""
    failures = []
    if options := [setting for setting in settings if not setting.node]:
        try:
            _restore_options(cluster, options)
        except KoError as error:
            failures.append(f"{options[0]}: {error.title}: {error.what}")
    collectors = [setting for setting in settings if setting.node]
    for setting, outcome in map_parallel(
        collectors, lambda setting: _remove_collector(cluster, setting, run)
    ):
        if isinstance(outcome, KoError):
            failures.append(f"{setting}: {outcome.title}: {outcome.what}")
    return failures


def _restore_options(cluster: Cluster, options: Sequence[ChangedSetting]) -> None:
    """Restore options of NB_Global, except those that have been changed again by someone else."""
    current = global_options(cluster)
    old_values = {
        option.name: option.before for option in options if current.get(option.name) == option.value
    }
    if old_values:
        _set_options(cluster, old_values)


def _remove_collector(cluster: Cluster, setting: ChangedSetting, run: str) -> None:
    """Remove the collector set of a run from a node, with its IPFIX row and its flow. A deleted node is skipped."""
    node = setting.node
    try:
        rows = collector_sets(cluster, node, condition=f"external_ids:{RUN_KEY}={run}")
    except KoError:
        if any(item.name == node for item in cluster.source.list(NODES).items):
            raise
        return
    if rows:
        destroy = ("ovs-vsctl", "--no-wait", "--timeout=10", "--if-exists", "destroy", _COLLECTOR_TABLE)
        _run_on_node(cluster, node, (*destroy, *(str(row["_uuid"]) for row in rows)), writes=True)
    if setting.value != "0":
        flow = f"table={setting.value},priority={FLOW_PRIORITY}"
        _run_on_node(
            cluster, node, ("ovs-ofctl", "--timeout=10", "--strict", "del-flows", BRIDGE, flow), writes=True
        )
