"""The filter for logical flows: a text, ``field=value``, or the name of a pod."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

from ko_tui.backend.flows.pipeline import RuleTable
from ko_tui.backend.flows.subjects import Subjects, find_subjects
from ko_tui.i18n import tr
from ko_tui.ovn.explain.rules import holds_acls
from ko_tui.render.flows.pipeline import flows_of
from ko_tui.screens.content import ContentScreen
from ko_tui.screens.tasks import TYPING_PAUSE
from ko_tui.util.regex import regex
from ko_tui.widgets.filters import read_filter
from ko_tui.widgets.rule_browser import RuleBrowser

if TYPE_CHECKING:
    from ko_tui.backend.flows.logical import DatapathInfo
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.ovn.output.lflow_list import Flow

MAX_DESCRIBED_FLOWS = 2000  # of a datapath; with more, the filter searches only the raw flows
MAX_FLOWS_AT_ONCE = 5000  # that are filtered between two keys; more are filtered in a thread
_COMPARISON = regex(r"^(?P<not>!?)(?P<field>[a-z][\w.]*(?:\[[\d.]+\])?)\s*==?\s*(?P<value>[^=\s]+)$")


class FlowFilter:
    """Shows the tables of a datapath in a RuleBrowser, with only the flows that match ``text``.

    ``stage`` is the table to select. ``row_texts`` holds what the screen shows for each line of lflow-list; the
    filter searches that too.
    """

    def __init__(
        self, screen: ContentScreen, browser: RuleBrowser, datapath: str, stage: str, text: str
    ) -> None:
        self._screen = screen
        self._browser = browser
        self._datapath = datapath
        self.stage = stage
        self.text = text
        self.row_texts: dict[bytes, str] = {}
        self.shown: Sequence[RuleTable] = ()
        self._subjects_by_text: dict[str, Subjects] = {}

    @property
    def subjects(self) -> Subjects:
        """The pods that the text names, as far as they are known yet."""
        return self._subjects_by_text.get(self.text, Subjects())

    def shown_flows(self) -> list[Flow]:
        """Return the matching flows of the selected table."""
        return [flow for rule in self._browser.rules.rules for flow in flows_of(rule)]

    def reset(self, row_texts: dict[bytes, str]) -> None:
        """Apply the filter to flows that were just loaded."""
        self.row_texts = row_texts
        self._subjects_by_text.clear()
        self.apply(self.text)

    def keep_table(self) -> None:
        """Keep the selected table selected when the filter changes."""
        if self._browser.table is not None:
            self.stage = self._browser.table.stage

    def apply(self, text: str) -> None:
        """Show the flows that contain a text at once, and add those of the pods it names once they are known."""
        screen = self._screen
        if self.text and not text and not screen.typing:
            self.keep_table()
        self.text = text
        screen.cancel_task("subjects")
        screen.cancel_task("filter")
        if not screen.taken_at:
            return
        if text and text not in self._subjects_by_text:
            find = partial(_find_subjects, text, TYPING_PAUSE if screen.typing else 0)
            screen.run_task("subjects", find, partial(self._add_subjects, text))
        self._search()

    def _add_subjects(self, text: str, subjects: Subjects) -> None:
        self._subjects_by_text[text] = subjects
        if subjects.names:
            self._search()

    def _search(self) -> None:
        expression = field_filter(self.text, self.subjects.names)
        parsed = read_filter(expression)
        self._screen.prompt.show_filter_status(parsed.problem)
        self._browser.rules.pattern = read_filter(self.text).pattern
        pipelines = self._browser.pipelines
        search = partial(matching_tables, pipelines.tables, flow_test(expression, self.row_texts))
        if not parsed.words:
            self._show(pipelines.tables)
        elif pipelines.count <= MAX_FLOWS_AT_ONCE:
            self._show(search())
        else:
            self._screen.run_task(
                "filter", lambda _session, cancel: [] if cancel.wait(TYPING_PAUSE) else search(), self._show
            )

    def _show(self, tables: Sequence[RuleTable]) -> None:
        """Show tables. A filter selects that of the ingress policy, unless another one was chosen."""
        self.shown = tables
        if self.text:
            default_stage = _ingress_policy_stage(tables)
            empty = tr("No match for {text!r}. Esc clears the filter.", text=self.text)
        else:
            default_stage = ""
            empty = tr("This switch or router has no flows.")
        stage = self.stage if any(table.stage == self.stage for table in tables) else default_stage
        self._browser.show(tables, self._other_datapaths(), stage=stage, empty=empty)
        self._screen.update_title()
        self._screen.show_details()

    def _other_datapaths(self) -> list[DatapathInfo]:
        """Return the other switches and routers of the pods that the filter names."""
        session = self._screen.session
        cached = session.cache.peek("datapaths") if session is not None else None
        if cached is None:
            return []
        names = self.subjects.datapaths - {self._datapath}
        return [datapath for datapath in cached.value if datapath.name in names]


def field_filter(text: str, names: Iterable[str] = ()) -> str:
    """Return the regex for a filter. ``ip4.dst=10.96.0.10`` also finds the value in a set.

    ``port=80`` stands for a port of any protocol. ``names`` are other names of the pod that ``text`` names.
    """
    if alternatives := "|".join(map(re.escape, names)):
        return rf"{re.escape(text)}(?!\d)|(?<![\w.:-])(?:{alternatives})(?![\w.-])"
    comparison = _COMPARISON.match(text)
    if comparison is None:
        return text
    field = re.escape(comparison["field"])
    value = re.escape(comparison["value"])
    if field in ("priority", "table"):
        return rf"{comparison['not']}\b{field}={value}\b"
    if field == "port":
        field = r"(?:tcp|udp|sctp)\.(?:src|dst)"
    return rf"{comparison['not']}(?<![\w.]){field} == (?:\{{[^}}]*)?\"?{value}(?![\w.:])"


def flow_test(expression: str, row_texts: Mapping[bytes, str] | None = None) -> Callable[[bytes], object]:
    """Return the test for a line of lflow-list. It also searches the line's entry in ``row_texts``."""
    test = read_filter(expression).test or bool
    texts = row_texts or {}
    return lambda line: test(f"{line.decode(errors='replace')} {texts.get(line, '')}")


def matching_tables(tables: Iterable[RuleTable], test: Callable[[bytes], object]) -> list[RuleTable]:
    """Return the tables with only the flows that pass a test, and without those that become empty."""
    return [filtered for table in tables if (filtered := table.keeping(test)).count]


def count_matching(
    session: Session, text: str, datapaths: Iterable[DatapathInfo], cancel: Cancel
) -> dict[str, int]:
    """Return the number of matching flows by the UUID of each datapath that has any. This reads all flows."""
    test = flow_test(field_filter(text, find_subjects(session, text).names))
    store = session.flows("", cancel=cancel).value
    counts = {
        datapath.uuid: sum(1 for stage in store.stages(datapath.uuid) for line in stage.lines if test(line))
        for datapath in datapaths
    }
    return {uuid: count for uuid, count in counts.items() if count}


def _ingress_policy_stage(tables: Iterable[RuleTable]) -> str:
    """Return the stage of the last table with ACLs, or ""."""
    stages = [table.stage for table in tables if holds_acls(table.stage)]
    return stages[-1] if stages else ""


def _find_subjects(text: str, pause: float, session: Session, cancel: Cancel) -> Subjects:
    return Subjects() if cancel.wait(pause) else find_subjects(session, text)
