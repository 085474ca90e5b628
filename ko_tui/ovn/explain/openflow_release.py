"""Part of the explanation of flows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache

from ko_tui.ovn.explain.openflow_tables import (
    INTEGRATION_BRIDGE,
    last_of_router,
    openflow_table,
    table_keys,
)
from ko_tui.ovn.explain.releases import stage_position
from ko_tui.ovn.output.dump_flows import OpenFlow
from ko_tui.ovn.output.forms import forms
from ko_tui.ovn.output.ofproto_trace import OfRule
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.util.regex import regex

Lookup = OpenFlow | OfRule
"""A flow of a dump, or a table look-up of an ``ofproto/trace``."""


_RESUBMIT = regex(r"\bresubmit\(,(\d+)\)")
_PORT_SECURITY = range(73, 76)
"""Tables of 22.12 and later: every packet that a pod sends is looked up there."""


def guess_release(lookups: Iterable[Lookup]) -> OvnVersion | None:
    """Return the release that flows or look-ups show, else one to assume for a few of them; None for neither."""
    lines = [line for line in lookups if line.table is not None]
    flows = [line for line in lines if isinstance(line, OpenFlow)]
    tables = [line.table or 0 for line in lines if not isinstance(line, OfRule) or line.bridge in _OF_OVN]
    # Only a logical flow has such a priority: ovn-controller's own stay below.
    rules = {flow.table or 0 for flow in flows if flow.cookie.strip("0") and flow.priority > _OWN_PRIORITY}
    return release_of(lines) or _release_by_actions(lines) or release_by_tables(tables, rules)


_OF_OVN = ("", INTEGRATION_BRIDGE)


def release_by_tables(tables: Iterable[int], rules: Iterable[int] = ()) -> OvnVersion | None:
    """Return a release to assume for a few flows: DEFAULT, else the newest that has all these tables.

    ``rules`` are those that belong to logical stages. None for no such release, where several releases have other
    stages there, and for so many tables that a known release would have been recognized by them.
    """
    seen = set(tables)
    logical = sorted(rules)
    if len(seen) > _MANY_TABLES:
        return None
    fitting = [
        version
        for version in (DEFAULT, *reversed(KNOWN))
        if all(openflow_table(table, version).known for table in seen)
        and all(openflow_table(table, version).stages for table in logical)
    ]
    if not fitting or fitting[0] == DEFAULT:
        return next(iter(fitting), None)
    stages = {tuple(openflow_table(table, version).stages for table in logical) for version in fitting}
    return fitting[0] if len(stages) == 1 else None


_OWN_PRIORITY = 1000


_MANY_TABLES = 40


def release_of_stages(stages: Iterable[tuple[int, str]], likely: OvnVersion) -> OvnVersion | None:
    """Return a release by OpenFlow tables and the stages of the logical flows in them, which their cookies name.

    ``likely`` or else the newest that has most egress stages there; None when no known release has.
    """
    egress = {pair for pair in stages if "_out_" in pair[1]}
    for version in (likely, *reversed(KNOWN)):
        hits = sum(stage in openflow_table(table, version).stages for table, stage in egress)
        if 2 * hits >= len(egress):
            return version
    return None


def _release_by_actions(lines: Iterable[Lookup]) -> OvnVersion | None:
    """Return the newest release that has the tables of ``_signs`` in their places; None when there are no such."""
    signs = {(number, word) for _, number, word in _signs(lines)}
    for version in (DEFAULT, *reversed(KNOWN)) if signs else ():
        tables = ((openflow_table(number, version), word) for number, word in signs)
        if all(any(word in name for name in (table.key, *table.stages)) for table, word in tables):
            return version
    return None


def _signs(lines: Iterable[Lookup]) -> Iterator[tuple[Lookup, int, str]]:
    """Yield flows with an action that only one table has or leads to: its number, and a part of its name."""
    for line in lines:
        if sign := _SIGNS.search(line.actions if isinstance(line, OpenFlow) else " ".join(line.actions)):
            yield line, int(sign["to"] or line.table or 0), sign.lastgroup or ""


_SIGNS = regex("|".join(forms("signs").values()))


def release_of(lookups: Iterable[Lookup]) -> OvnVersion | None:
    """The release behind flows or look-ups, by where packets leave its pipelines; None when they do not tell."""
    seen: set[int] = set()
    left: dict[int, int] = {}  # table -> the last one that leads there, but for the one before it
    for line in lookups:
        table = line.table or 0
        seen.add(table)
        if not line.cookie.strip("0"):  # ovn-controller's own: not of a pipeline
            continue
        for found in _RESUBMIT.findall(
            line.actions if isinstance(line, OpenFlow) else " ".join(line.actions)
        ):
            if int(found) != table + 1:
                left[int(found)] = max(table, left.get(int(found), 0))
    fitting = [version for version in KNOWN if any(left.get(to) == last for last, to in _exits(version))]
    if "22.03" in fitting and seen.isdisjoint(_PORT_SECURITY):
        return "22.03"
    return next((version for version in fitting if version != "22.03"), None)


@cache
def _exits(version: OvnVersion) -> frozenset[tuple[int, int]]:
    """The last tables of the ingress pipelines of switches and routers, each with the table that follows it."""
    numbers = {key: number for number, key in table_keys(version).items()}
    after = min(numbers[key] for key in ("large_detect", "remote_output") if key in numbers)
    stages = ("ls_in_l2_lkup", "ls_in_l2_unknown", *last_of_router(version))
    places = [place for stage in stages if (place := stage_position(version, stage))]
    return frozenset((numbers["ingress"] + table, after) for _, table in places)
