"""Name the tables of an ``ofproto/trace``: by the releases that fit all its lookups, and only where these agree."""

from collections.abc import Iterator, Sequence
from functools import cache, lru_cache

from msgspec.structs import replace

from ko_tui.ovn.explain.openflow.fields import OpenFlowContext, assigned_values, logical_terms
from ko_tui.ovn.explain.openflow.release import find_landmarks, is_on_integration_bridge, release_by_exits
from ko_tui.ovn.explain.openflow.tables import OpenFlowTable, openflow_table, stage_titles
from ko_tui.ovn.language.match import Compare, Constant
from ko_tui.ovn.layout.openflow_tables import openflow_data, table_keys, table_numbers
from ko_tui.ovn.layout.register_layout import location_of
from ko_tui.ovn.output.ofproto_trace import OfRule
from ko_tui.ovn.ovs_flow import match_fields
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_RESUBMIT = regex(r"resubmit\(,(\d+)\)$")


def fitting_releases(lookups: Sequence[OfRule]) -> list[OvnVersion]:
    """Return the releases whose tables fit every lookup, the oldest first."""
    on_bridge = list(filter(is_on_integration_bridge, lookups))
    distinct = {(rule.table, rule.match, *rule.actions): rule for rule in on_bridge}.values()
    fitting = [version for version in KNOWN if all(_fits(rule, version) for rule in distinct)]
    fitting = [version for version in fitting if _fits_landmarks(on_bridge, version)]
    by_exits = release_by_exits(on_bridge)
    return [by_exits] if by_exits in fitting else fitting


def name_tables(lookups: Sequence[OfRule], releases: Sequence[OvnVersion]) -> list[OpenFlowTable]:
    """Return the table of each lookup on br-int. It is unknown if the releases differ there, or if there are none."""
    if not releases:
        return [openflow_table(rule.table, None) for rule in lookups]
    by_release = [_tables_in(lookups, version) for version in releases]
    return [
        first
        if all(other == first for other in others)
        else OpenFlowTable(first.number, tr("not named: the releases differ"), known=False)
        for first, *others in zip(*by_release, strict=True)
    ]


def _fits(rule: OfRule, version: OvnVersion) -> bool:
    table = openflow_table(rule.table, version)
    targets = [openflow_table(number, version) for number in _targets(rule)]
    if not all(each.known for each in (table, *targets)):
        return False
    if table.stages and not all(_may_jump(table, target, version) for target in targets):
        return False
    # ovn-controller's own flows use some registers for other values.
    marks = _register_marks(rule, version) if table.stages or rule.cookie.strip("0") else ()
    parts = [*marks, *_lookup_marks(rule, version)]
    return all(any(part in stage for stage in table.stages) for part in parts)


def _may_jump(table: OpenFlowTable, target: OpenFlowTable, version: OvnVersion) -> bool:
    """Return whether a logical table can continue in another table. Only ``output`` leads from ingress to egress."""
    numbers = table_numbers(version)
    is_ingress = table.number < numbers["egress"]
    if target.stages:
        return not is_ingress or target.number < numbers["egress"]
    if target.number >= numbers["mac_binding"]:
        return True
    return target.number == (
        numbers.get("large_detect", numbers["remote_output"]) if is_ingress else numbers["save_inport"]
    )


def _fits_landmarks(lookups: Sequence[OfRule], version: OvnVersion) -> bool:
    for landmark in find_landmarks(lookups):
        table = openflow_table(landmark.table, version)
        if not any(landmark.name in name for name in (table.key, *table.stages)):
            return False
    return True


def _targets(rule: OfRule) -> list[int]:
    return [int(jump[1]) for jump in map(_RESUBMIT.match, rule.own_lines) if jump]


def _lookup_marks(rule: OfRule, version: OvnVersion) -> list[str]:
    """Return a part of the stage's name for each table that only one stage looks up."""
    callers = openflow_data()["landmarks"]["looks_up"]
    keys = (table_keys(version).get(number, "") for number in _targets(rule))
    return [callers[key] for key in keys if key in callers]


def _register_marks(rule: OfRule, version: OvnVersion) -> list[str]:
    """Return a part of the stage's name for each register that only one stage sets or tests."""
    parts = _parts_by_use(version)
    return [parts[use] for use in _register_uses(rule.match, tuple(rule.own_lines)) if use in parts]


@lru_cache(1024)
def _register_uses(match: str, actions: tuple[str, ...]) -> list[tuple[str, str]]:
    context = OpenFlowContext()
    written = (item for action in actions for item in assigned_values(action, context).items())
    tested = (
        (term.field, term.value) for _, term in logical_terms(match, context) if isinstance(term, Compare)
    )
    return [
        (use, str(field))
        for use, values in (("sets", written), ("tests", tested))
        for field, value in values
        if isinstance(value, Constant) and value.value
    ]


@cache
def _parts_by_use(version: OvnVersion) -> dict[tuple[str, str], str]:
    landmarks = openflow_data()["landmarks"]
    uses = ((use, key) for use in ("sets", "tests") for key in landmarks[use])
    return {(use, location_of(key, version)): landmarks[use][key] for use, key in uses}


def _tables_in(lookups: Sequence[OfRule], version: OvnVersion) -> list[OpenFlowTable]:
    """Return the tables in one release. One lookup that fits only a switch or a router decides for its datapath."""
    tables = [_marked_table(rule, version) for rule in lookups]
    datapaths = list(_datapaths(lookups))
    kinds: dict[str, str] = {}
    for datapath, table in zip(datapaths, tables, strict=True):
        if len(prefixes := {stage[:3] for stage in table.stages}) == 1:
            kinds.setdefault(datapath, prefixes.pop())
    if lookups and lookups[0].table == 0 and len(lookups) > 1 and tables[1].stages:
        kinds.setdefault(datapaths[1], "ls_")  # only the ports of a switch have interfaces
    return [
        _only(table, [kinds.get(datapath, "")]) for datapath, table in zip(datapaths, tables, strict=True)
    ]


def _marked_table(rule: OfRule, version: OvnVersion) -> OpenFlowTable:
    landmarks = (landmark.name for landmark in find_landmarks([rule]))
    parts = [*_register_marks(rule, version), *_lookup_marks(rule, version), *landmarks]
    table = openflow_table(rule.table, version)
    # The last flow of a switch's table drops only with default_acl_drop.
    if (rule.priority, rule.own_lines) == (0, ["drop"]) and not any(
        "_acl" in stage for stage in table.stages
    ):
        parts.append("lr_")
    return _only(table, parts)


def _only(table: OpenFlowTable, parts: Sequence[str]) -> OpenFlowTable:
    """Return a table with only the stages that have all these parts in their names, if there are any."""
    stages = tuple(stage for stage in table.stages if all(part in stage for part in parts))
    return replace(table, stages=stages, title=stage_titles(stages)) if stages else table


def _datapaths(lookups: Sequence[OfRule]) -> Iterator[str]:
    """Yield the key of the switch or router of each lookup. One without a flow has the last key that was used."""
    key = ""
    for rule in lookups:
        key = match_fields(rule.match).get("metadata", key)
        yield key
        for action in rule.own_lines:
            if action.endswith(("->metadata", "->OXM_OF_METADATA[]")):
                key = action.partition(":")[2].partition("->")[0]
