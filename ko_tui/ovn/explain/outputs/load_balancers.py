"""Explain ``lb-list``, and the OpenFlow groups that implement load balancers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.ovn.explain.openflow.fields import OpenFlowContext
from ko_tui.ovn.explain.openflow.syntax import describe_actions
from ko_tui.ovn.explain.outputs.conflicts import shared_keys
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.output.listings import ListedVip, OpenFlowGroup, parse_groups, parse_vips
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_NAMED_PROTOCOL = regex(r"(?:cluster|vpc-.+)-(tcp|udp|sctp)-(?:loa|ses)")  # in Kube-OVN's names


def explain_load_balancers(output: ToolOutput) -> ExplainedState | None:
    """Explain ``lb-list``. Return None if it has no rows."""
    vips = parse_vips(output.text)
    if not vips:
        return None
    # Each text is stripped because a VIP without a port has no protocol.
    problems = [problem.strip() for problem in _vip_problems(vips)]
    rows = [
        tr(
            "{protocol} {vip} -> {backends}", protocol=vip.protocol, vip=vip.vip, backends=vip.backends
        ).strip()
        for vip in vips
        if vip.backends
    ]
    summary = tr(
        "Load balancers: {balancers}; addresses: {count}.",
        count=len(vips),
        balancers=len({vip.balancer for vip in vips}),
    )
    return ExplainedState(summary, problems, rows)


def _vip_problems(vips: Sequence[ListedVip]) -> Iterator[str]:
    for balancer, protocol in dict.fromkeys((vip.balancer, vip.protocol) for vip in vips):
        if (named := _NAMED_PROTOCOL.match(balancer)) and protocol not in ("", named[1]):
            yield tr(
                "Load balancer {name} has protocol {protocol} instead of {wanted}, so its Services do not work. "
                "Correct its protocol column in the northbound database.",
                name=balancer,
                protocol=protocol,
                wanted=named[1],
            )
    for vip in vips:
        if not vip.backends:
            yield tr(
                "{protocol} {vip} has no backend: the Service has no ready endpoints.",
                protocol=vip.protocol,
                vip=vip.vip,
            )
    duplicates = shared_keys(((vip.protocol, vip.vip), vip.balancer) for vip in vips)
    for (protocol, address), balancers in duplicates.items():
        yield tr(
            "{protocol} {vip} is in more than one load balancer: {balancers}.",
            protocol=protocol,
            vip=address,
            balancers=sorted(balancers),
        )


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
