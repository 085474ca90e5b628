"""x"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ko_tui.backend.cluster.all_nodes import ask_all
from ko_tui.backend.cluster.connection import TOOL_SECONDS, Connection, check
from ko_tui.backend.operations.temporary.journal import (
    ChangedSetting,
)
from ko_tui.backend.source import (
    NODES,
)
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.rows import Row, parse_table

BRIDGE = "br-int"
COLLECTOR_SET = "debug_drop_collector_set"
DOMAIN = "debug_drop_domain_id"
COLLECTOR = "collector set"  # as a setting of a node; its value is the table that gets a flow
# external_ids of a collector set: the run that created it, by whom, until when, and what else it has changed.
LABEL = "ko-tui"
OWNER_ID, UNTIL_ID, OPTIONS_ID, TABLE_ID = (
    f"{LABEL}-{name}" for name in ("owner", "until", "options", "table")
)
ABOVE_LAST = 1  # the priority of the flow: OVN's last one has 0


def global_options(cluster: Connection) -> Mapping[str, str]:
    """Return the options of the northbound database, as they are now."""
    rows = cluster.rows("nb", "NB_Global", ("options",), max_age=0).value
    return dict(rows[0]["options"] or {}) if rows else {}


def set_options(cluster: Connection, values: Mapping[str, str]) -> None:
    """Set options of NB_Global; those with the value "" are removed."""
    words = [f"options:{name}={value}" for name, value in values.items() if value]
    commands = ["--", "set", "NB_Global", ".", *words] if words else []
    for name in (name for name, value in values.items() if not value):
        commands += ["--", "remove", "NB_Global", ".", "options", name]
    argv = ("ovn-nbctl", f"--timeout={TOOL_SECONDS}", *commands)
    run, _ = cluster.run_on_leader("nb", lambda _: argv, timeout=TOOL_SECONDS + 5, writes=True)
    check(run)


def collector_sets(cluster: Connection, node: str, *, condition: str) -> list[Row]:
    """Return the collector sets of a node that meet a condition."""
    argv = (
        "ovs-vsctl", "--timeout=10", "--format=json", "--columns=_uuid,external_ids",
        "find", "Flow_Sample_Collector_Set", condition,
    )  # fmt: skip
    return parse_table(check(cluster.run(cluster.ovs(node), argv, timeout=15)).stdout)


def restore_settings(cluster: Connection, run: str, settings: Sequence[ChangedSetting]) -> list[str]:
    """Put settings back, except what somebody else has changed since; return what could not be, with the reason."""
    left = []
    northbound = [setting for setting in settings if not setting.node]
    try:
        if northbound:
            now = global_options(cluster)
            ours = {each.name: each.before for each in northbound if now.get(each.name) == each.value}
            if ours:
                set_options(cluster, ours)
    except KoError as error:
        left.append(f"{northbound[0]}: {error.title}: {error.what}")
    nodes = [setting for setting in settings if setting.node]
    for setting, answer in ask_all(nodes, lambda setting: _remove_collector(cluster, setting, run)):
        if isinstance(answer, KoError):
            left.append(f"{setting}: {answer.title}: {answer.what}")
    return left


def _remove_collector(cluster: Connection, setting: ChangedSetting, run: str) -> None:
    """Remove the collector set of a run, and its flow; the IPFIX row goes with it. A node that is gone has none."""
    node = setting.node
    try:
        rows = collector_sets(cluster, node, condition=f"external_ids:{LABEL}={run}")
    except KoError:
        if node in {each.name for each in cluster.source.list(NODES).items}:
            raise
        return
    commands = []
    if rows:
        destroy = [
            "ovs-vsctl",
            "--no-wait",
            "--timeout=10",
            "--if-exists",
            "destroy",
            "Flow_Sample_Collector_Set",
        ]
        commands.append((*destroy, *(str(row["_uuid"]) for row in rows)))
    if setting.value != "0":
        flow = f"table={setting.value},priority={ABOVE_LAST}"
        commands.append(("ovs-ofctl", "--timeout=10", "--strict", "del-flows", BRIDGE, flow))
    for argv in commands:
        check(cluster.run(cluster.ovs(node), argv, timeout=15, writes=True))
