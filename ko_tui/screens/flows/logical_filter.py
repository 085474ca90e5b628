"""The filter for logical flows: a text, ``field=value``, the name of a pod, or ``sets:REGISTER``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from ko_tui.backend.flows.subjects import find_subjects
from ko_tui.ovn.explain.dataflow import is_register, registers_read, registers_written, share_bits
from ko_tui.ovn.output.lflow_list import parse_flow
from ko_tui.util.filters import read_filter
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.flows.logical import DatapathInfo
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel

_REFERENCE = regex(r"(?:(?P<pipeline>ingress|egress) )?(?P<use>sets|reads):(?P<register>\S+)")
_COMPARISON = regex(
    r"^(?P<not>!?)(?P<field>[a-z][\w.]*(?:\[[\d.]+\])?)(?P<sign>\s*==?\s*)(?P<value>[^=\s]+)$"
)


def flow_test(
    text: str, names: Iterable[str] = (), row_texts: Mapping[bytes, str] | None = None
) -> Callable[[bytes], object]:
    """Return the test of a filter for a line of lflow-list.

    ``names`` are other names of the pod that ``text`` names. ``row_texts`` has what the screen shows for each line,
    which is searched too.
    """
    reference = _REFERENCE.fullmatch(text)
    if reference and is_register(reference["register"]):
        return partial(
            _uses_register,
            pipeline=reference["pipeline"],
            use=reference["use"],
            register=reference["register"],
        )
    test = _text_test(text, names)
    texts = row_texts or {}
    return lambda line: test(f"{line.decode(errors='replace')} {texts.get(line, '')}")


def _text_test(text: str, names: Iterable[str]) -> Callable[[str], object]:
    if alternatives := "|".join(map(re.escape, names)):
        return re.compile(rf"{re.escape(text)}(?!\d)|(?<![\w.:-])(?:{alternatives})(?![\w.-])").search
    comparison = _COMPARISON.match(text)
    if comparison is None:
        return read_filter(text).test or bool
    pattern = _field_pattern(comparison["field"], comparison["sign"], comparison["value"])
    search = re.compile(pattern, re.IGNORECASE).search
    return lambda line: bool(search(line)) != bool(comparison["not"])


def _field_pattern(field: str, sign: str, value: str) -> str:
    """Return the regex for a field with a value, also in a set. ``port`` stands for a port of any protocol.

    ``==`` finds only tests, `` = `` only assignments, and ``=`` both.
    """
    name = r"(?:tcp|udp|sctp)\.(?:src|dst)" if field == "port" else re.escape(field)
    signs = " ?==? ?" if sign == "=" else f" {sign.strip()} "
    return rf"(?<![\w.]){name}{signs}(?:\{{(?:[^}}]*[ ,])?)?\"?{re.escape(value)}(?![\w.:])"


def _uses_register(line: bytes, *, pipeline: str | None, use: str, register: str) -> bool:
    flow = parse_flow(line.decode(errors="replace"))
    if pipeline and (pipeline == "egress") != flow.stage.startswith(("ls_out_", "lr_out_")):
        return False
    used = registers_written(flow.actions) if use == "sets" else registers_read(flow.match, (flow.actions,))
    return any(share_bits(register, name) for name in used)


def count_matching(
    session: Session, text: str, datapaths: Iterable[DatapathInfo], cancel: Cancel
) -> dict[str, int]:
    """Return the number of matching flows by the UUID of each datapath that has any. This reads all flows."""
    test = flow_test(text, find_subjects(session, text).names)
    store = session.flows("", cancel=cancel).value
    counts = {
        datapath.uuid: sum(1 for stage in store.stages(datapath.uuid) for line in stage.lines if test(line))
        for datapath in datapaths
    }
    return {uuid: count for uuid, count in counts.items() if count}
