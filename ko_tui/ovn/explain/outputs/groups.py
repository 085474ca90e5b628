"""Explain OpenFlow groups, such as those that implement load balancers."""

from __future__ import annotations

from ko_tui.ovn.explain.openflow.fields import OpenFlowContext
from ko_tui.ovn.explain.openflow.syntax import describe_actions
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.output.listings import OpenFlowGroup, parse_groups
from ko_tui.texts.i18n import tr


def explain_groups(output: ToolOutput) -> ExplainedState | None:
    """Explain ``ovs-ofctl dump-groups`` or ``group-table-list``. Return None if it has no rows."""
    groups = parse_groups(output.text)
    if not groups:
        return None
    problems = [
        tr("Group {id} has no bucket: packets sent to it are dropped.", id=group.id)
        for group in groups
        if not group.buckets
    ]
    rows = [_group_row(group) for group in sorted(groups, key=lambda group: group.id) if group.buckets]
    return ExplainedState(tr("OpenFlow groups: {count}.", count=len(groups)), problems, rows)


def _group_row(group: OpenFlowGroup) -> str:
    backends = group.backends
    if len(backends) == len(group.buckets):
        return tr("group {id}: load balancing to {backends}", id=group.id, backends=backends)
    buckets = tr("; or ").join(
        join_list(describe_actions(bucket, OpenFlowContext())) for bucket in group.buckets
    )
    return tr("group {id} ({type}): {buckets}", id=group.id, type=group.type, buckets=buckets)
