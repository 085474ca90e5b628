"""Infer the OVN release from OpenFlow flows of the integration bridge: each release numbers its tables differently."""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import NamedTuple

from ko_tui.ovn.explain.openflow.tables import INTEGRATION_BRIDGE, last_router_stage, openflow_table
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.layout.releases import stage_position
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.output.ofproto_trace import OfRule
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.util.regex import regex

FlowOrLookup = OpenFlow | OfRule
"""A flow of a dump, or a table lookup of an ``ofproto/trace``."""

_LIKELIEST_FIRST = (DEFAULT, *reversed(KNOWN))
_RESUBMIT = regex(r"\bresubmit\(,(\d+)\)")
_MAX_CONTROLLER_PRIORITY = 1000  # only flows that implement a logical flow have a higher one
_MANY_TABLES = 40  # with more tables than this, a known release would have been recognized
# Actions that only one table has, or that only lead "to" one. Each group is named after a part of that table's name.
_LANDMARK_ACTION = regex(
    r"(?P<qos>mod_nw_tos:|->(?:nw_tos|ip_dscp|NXM_OF_IP_TOS)\b)"
    r"|(?P<lr_in_ip_routing>^dec_ttl)"
    r"|(?P<lr_in_dnat>REG11\[0\.\.15\],nat\(dst=)"
    r"|(?P<lr_out_snat>REG12\[0\.\.15\],nat\(src=)"
    r"|(?P<local_output>->NXM_NX_REG15\[0\.\.15\][, ]resubmit\(,(?P<to>\d+)\))"
)


class Landmark(NamedTuple):
    """A table that is identified by an action of ``flow``. ``name`` is a part of its key or stage."""

    flow: FlowOrLookup
    table: int
    name: str


def guess_release(dump: Iterable[OpenFlow]) -> OvnVersion | None:
    """Return the release that the flows identify, else the likeliest one that fits; None if none fits."""
    flows = [flow for flow in dump if flow.table is not None]
    return release_by_exits(flows) or _release_by_landmarks(flows) or _release_by_used_tables(flows)


def is_on_integration_bridge(lookup: OfRule) -> bool:
    """Return whether a lookup is on br-int. That is assumed where no bridge is named."""
    return lookup.bridge in ("", INTEGRATION_BRIDGE)


def has_cookie(flow: FlowOrLookup) -> bool:
    """Return whether a flow was made from a southbound row. ovn-controller's own flows have the cookie 0."""
    return bool(flow.cookie.strip("0"))


def release_by_exits(flows: Iterable[FlowOrLookup]) -> OvnVersion | None:
    """Return the release whose ingress pipelines end where these flows leave them; None if no flow does."""
    flows = list(flows)
    jumps = _jumps(flows)
    fitting = [version for version in KNOWN if not _exits(version).isdisjoint(jumps)]
    # Since 22.12, every packet that a pod sends is looked up in the tables of port security.
    port_security = {number for key, number in table_numbers("22.12").items() if "port_sec" in key}
    if "22.03" in fitting and not any(flow.table in port_security for flow in flows):
        return "22.03"
    return next((version for version in fitting if version != "22.03"), None)


def _jumps(flows: Iterable[FlowOrLookup]) -> set[tuple[int, int]]:
    """Return (source, target) for each table that logical flows jump to, with the highest source.

    A step to the next table is not a jump.
    """
    sources: dict[int, int] = {}
    for flow in filter(has_cookie, flows):
        table = flow.table or 0
        for target in map(int, _RESUBMIT.findall(_actions_text(flow))):
            if target != table + 1:
                sources[target] = max(table, sources.get(target, 0))
    return {(source, target) for target, source in sources.items()}


@cache
def _exits(version: OvnVersion) -> frozenset[tuple[int, int]]:
    """Return the last ingress tables of switches and routers, each with the table that it jumps to."""
    numbers = table_numbers(version)
    target = min(numbers[key] for key in ("large_detect", "remote_output") if key in numbers)
    stages = ("ls_in_l2_lkup", "ls_in_l2_unknown", last_router_stage(version))
    positions = filter(None, (stage_position(version, stage) for stage in stages))
    return frozenset((numbers["ingress"] + table, target) for _, table in positions)


def find_landmarks(flows: Iterable[FlowOrLookup]) -> Iterator[Landmark]:
    """Yield a landmark for each flow with an action that identifies a table."""
    for flow in flows:
        if action := _LANDMARK_ACTION.search(_actions_text(flow)):
            yield Landmark(flow, int(action["to"] or flow.table or 0), action.lastgroup or "")


def _release_by_landmarks(flows: Iterable[FlowOrLookup]) -> OvnVersion | None:
    landmarks = {(landmark.table, landmark.name) for landmark in find_landmarks(flows)}
    if not landmarks:
        return None
    for version in _LIKELIEST_FIRST:
        if all(_is_named(number, name, version) for number, name in landmarks):
            return version
    return None


def _is_named(number: int, name_part: str, version: OvnVersion) -> bool:
    table = openflow_table(number, version)
    return any(name_part in name for name in (table.key, *table.stages))


def _release_by_used_tables(flows: Sequence[OpenFlow]) -> OvnVersion | None:
    tables = [flow.table or 0 for flow in flows]
    logical_tables = {
        flow.table or 0 for flow in flows if has_cookie(flow) and flow.priority > _MAX_CONTROLLER_PRIORITY
    }
    return release_by_tables(tables, logical_tables)


def release_by_tables(tables: Iterable[int], logical_tables: Iterable[int] = ()) -> OvnVersion | None:
    """Return a release to assume for a few flows: DEFAULT, else the newest that has all these tables.

    ``logical_tables`` must be logical stages in it. Return None if no release fits, if the releases that fit have
    different stages there, or if there are too many tables for a guess.
    """
    used = set(tables)
    logical = sorted(logical_tables)
    if len(used) > _MANY_TABLES:
        return None
    stages_by_release: dict[OvnVersion, tuple[tuple[str, ...], ...]] = {}
    for version in _LIKELIEST_FIRST:
        stages = tuple(openflow_table(table, version).stages for table in logical)
        if all(stages) and all(openflow_table(table, version).known for table in used):
            stages_by_release[version] = stages
    if DEFAULT in stages_by_release or len(set(stages_by_release.values())) == 1:
        return next(iter(stages_by_release))
    return None


def release_of_stages(stages: Iterable[tuple[int, str]], likely: OvnVersion) -> OvnVersion | None:
    """Return ``likely``, else the newest release, that has at least half of the egress stages in their tables.

    ``stages`` pairs an OpenFlow table with the stage of a logical flow that a cookie in it names.
    """
    egress = {(table, stage) for table, stage in stages if "_out_" in stage}
    for version in (likely, *reversed(KNOWN)):
        hits = sum(stage in openflow_table(table, version).stages for table, stage in egress)
        if 2 * hits >= len(egress):
            return version
    return None


def _actions_text(flow: FlowOrLookup) -> str:
    return flow.actions if isinstance(flow, OpenFlow) else " ".join(flow.actions)
