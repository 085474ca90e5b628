"""The filter for logical flows: a text, several words, ``field=value``, the name of a pod, or a register."""

import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from ko_tui.backend.model.flows.logical import logical_flows
from ko_tui.backend.model.flows.pipeline import TracedFlows
from ko_tui.backend.model.flows.subjects import PLAIN_WORDS, find_subjects
from ko_tui.ovn.explain.dataflow import is_register, registers_read, registers_written, share_bits
from ko_tui.ovn.output.lflow_list import parse_flow
from ko_tui.screens.flows.loaded_flows import LoadedFlows, load_flows
from ko_tui.util.filters import read_filter
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.cache import Cached
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.model.flows.logical import DatapathInfo
lazy from ko_tui.ovn.output.lflow_list import FlowStore

MAX_DESCRIBED_TOTAL = 5000  # flows of all datapaths; with more, only the raw flows are searched
_IPV4 = regex(r"\d+(?:\.\d+){3}")
_COMPARISON = regex(
    r"^(?P<not>!?)(?P<field>[a-z][\w.]*(?:\[[\d.]+\])?)(?P<sign>\s*==?\s*)(?P<value>[^=\s]+)$"
)


def flow_test(
    text: str, names: Sequence[str] = (), row_texts: Mapping[bytes, str] | None = None
) -> Callable[[bytes], object]:
    """Return the test of a filter for a line of lflow-list.

    ``names`` are other names of the pod that ``text`` names. ``row_texts`` has what the screen shows for each line,
    which is searched too.
    """
    if is_register(text):
        return partial(_uses_register, text)
    test = _text_test(text, names)
    texts = row_texts or {}
    return lambda line: test(f"{line.decode(errors='replace')} {texts.get(line, '')}")


def _text_test(text: str, names: Sequence[str]) -> Callable[[str], object]:
    if PLAIN_WORDS.fullmatch(text):
        tests = [_text_test(word, names) if word in names else _word_test(word) for word in text.split()]
        return lambda line: text in line or all(test(line) for test in tests)
    if alternatives := "|".join(map(re.escape, names)):
        return re.compile(rf"{re.escape(text)}(?!\d)|(?<![\w.:-])(?:{alternatives})(?![\w.-])").search
    if _IPV4.fullmatch(text):
        return re.compile(rf"(?<!\d){re.escape(text)}(?!\d)").search
    comparison = _COMPARISON.match(text)
    if comparison is None:
        return read_filter(text).test or bool
    pattern = _field_pattern(comparison["field"], comparison["sign"], comparison["value"])
    search = re.compile(pattern, re.IGNORECASE).search
    return lambda line: bool(search(line)) != bool(comparison["not"])


def _word_test(word: str) -> Callable[[str], object]:
    """Return a test for the start of a word, or for a whole number."""
    end = r"\b" if word[-1].isdecimal() else ""
    return re.compile(rf"(?<![a-z\d]){re.escape(word)}{end}", re.IGNORECASE).search


def _field_pattern(field: str, sign: str, value: str) -> str:
    """Return the regex for a field with a value, also in a set. ``port`` stands for a port of any protocol.

    ``==`` finds only tests, `` = `` only assignments, and ``=`` both.
    """
    name = r"(?:tcp|udp|sctp)\.(?:src|dst)" if field == "port" else re.escape(field)
    signs = " ?==? ?" if sign == "=" else f" {sign.strip()} "
    return rf"(?<![\w.]){name}{signs}(?:\{{(?:[^}}]*[ ,])?)?\"?{re.escape(value)}(?![\w.:])"


def _uses_register(register: str, line: bytes) -> bool:
    """Return whether a flow sets or reads any bit of a register."""
    flow = parse_flow(line.decode(errors="replace"))
    used = (*registers_written(flow.actions), *registers_read(flow.match, (flow.actions,)))
    return any(share_bits(register, name) for name in used)


class FlowSearch:
    """Searches the flows of all datapaths. It keeps the texts of their rows until the flows are read again."""

    def __init__(self) -> None:
        self._loaded: dict[str, LoadedFlows] = {}  # by the UUID of a datapath

    def count_matching(
        self, session: Cluster, text: str, datapaths: Sequence[DatapathInfo], cancel: Cancel
    ) -> dict[str, int]:
        """Return the number of matching flows by the UUID of each datapath that has any. This reads all flows."""
        names = find_subjects(session, text).names
        flows = logical_flows(session, "", cancel=cancel)
        stages = {datapath: flows.value.stages(datapath.uuid) for datapath in datapaths}
        is_described = (
            sum(len(stage.lines) for own in stages.values() for stage in own) <= MAX_DESCRIBED_TOTAL
        )
        counts = {}
        for datapath, own in stages.items():
            if cancel.cancelled:
                return {}
            test = flow_test(
                text, names, self._row_texts(session, flows, datapath, cancel) if is_described else None
            )
            if count := sum(1 for stage in own for line in stage.lines if test(line)):
                counts[datapath.uuid] = count
        return counts

    def _row_texts(
        self, session: Cluster, flows: Cached[FlowStore], datapath: DatapathInfo, cancel: Cancel
    ) -> Mapping[bytes, str]:
        loaded = self._loaded.get(datapath.uuid)
        if loaded is None or loaded.taken_at != flows.taken_at:
            loaded = self._loaded[datapath.uuid] = load_flows(session, flows, datapath, TracedFlows(), cancel)
        return loaded.row_texts
