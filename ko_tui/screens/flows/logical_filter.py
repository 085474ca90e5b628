"""The filter of logical flows: text, ``field=value``, or the name of a pod."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING

from ko_tui.backend.flows.pipeline import RuleTable
from ko_tui.backend.flows.subjects import find_subjects
from ko_tui.util.regex import regex
from ko_tui.widgets.filters import read_filter

if TYPE_CHECKING:
    from ko_tui.backend.flows.logical import DatapathInfo
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel

_FIELD = regex(r"^(?P<not>!?)(?P<field>[a-z][\w.]*(?:\[[\d.]+\])?)\s*==?\s*(?P<value>[^=\s]+)$")


def field_filter(text: str, names: Iterable[str] = ()) -> str:
    """Return the expression that finds ``ip4.dst=10.96.0.10`` in a match, alone or within a set; else the text.

    ``port=80`` is a port of any protocol; ``names`` are those by which matches name the pod ``default/web-0`` too.
    """
    if also := "|".join(map(re.escape, names)):
        return rf"{re.escape(text)}(?!\d)|(?<![\w.:-])(?:{also})(?![\w.-])"
    comparison = _FIELD.match(text)
    if comparison is None:
        return text
    field = re.escape(comparison["field"])
    value = re.escape(comparison["value"])
    if field in ("priority", "table"):
        return rf"{comparison['not']}\b{field}={value}\b"
    if field == "port":
        field = r"(?:tcp|udp|sctp)\.(?:src|dst)"
    return rf"{comparison['not']}(?<![\w.]){field} == (?:\{{[^}}]*)?\"?{value}(?![\w.:])"


def flow_test(expression: str, words: Mapping[bytes, str] | None = None) -> Callable[[bytes], object]:
    """Return the test for a line of lflow-list; ``words`` are what the screen shows for a line."""
    test = read_filter(expression).test or bool
    shown = words or {}
    return lambda line: test(f"{line.decode(errors='replace')} {shown.get(line, '')}")


def matching_tables(tables: Iterable[RuleTable], test: Callable[[bytes], object]) -> list[RuleTable]:
    """Return the tables that have flows that pass the test, with only those."""
    return [kept for table in tables if (kept := table.keeping(test)).count]


def count_matching(
    session: Session, text: str, datapaths: Iterable[DatapathInfo], cancel: Cancel
) -> dict[str, int]:
    """Return the number of flows that the filter finds, by the UUID of each datapath that has one."""
    test = flow_test(field_filter(text, find_subjects(session, text).names))
    store = session.flows("", cancel=cancel).value
    counts = {
        datapath.uuid: sum(1 for stage in store.stages(datapath.uuid) for line in stage.lines if test(line))
        for datapath in datapaths
    }
    return {uuid: count for uuid, count in counts.items() if count}
