"""The verdict on a traced packet, and the actions on the packet as a whole."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace
from textual.widgets import Static

from ko_tui.i18n import N_, tr
from ko_tui.render import export
from ko_tui.render.lines import Line
from ko_tui.render.trace.commands import shell_commands
from ko_tui.render.trace.comparison import BEFORE, two_traces_lines
from ko_tui.render.trace.head import head_lines
from ko_tui.screens.command_prompt import open_command_prompt
from ko_tui.screens.confirmation import check_write_mode, confirm_change
from ko_tui.screens.registry import keys_of, make_screen
from ko_tui.screens.trace.counters import CountingScreen
from ko_tui.screens.trace.recent import remember_trace
from ko_tui.util.clock import to_record
from ko_tui.util.escaping import visible
from ko_tui.widgets.content import FoldedText

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.model import ReturnPath, TraceResult
    from ko_tui.backend.trace.ofproto_model import DatapathTrace

TALL = 30  # rows of a terminal that has room for more than the verdict and its cause
HEAD_ROWS = (3, 8)  # that advice and remarks may fill up, on a short and on a tall terminal


class TracedPacketScreen(CountingScreen):
    """A screen with the verdict of a trace on top. Its actions do not depend on a selected stage."""

    def __init__(self, result: TraceResult) -> None:
        super().__init__(result)
        self.before: TraceResult | None = None  # as it was before it was traced again

    def check_reply(self) -> None:
        """Trace the reply too, once the trace is on the screen and where that is quick."""
        result = self.result
        if not result.is_cheap:
            return

        def arrived(found: ReturnPath | None) -> None:
            self.result = replace(self.result, return_path=found)
            if found is not None and found.why:
                remember_trace(self, result.plan.request, N_("reply lost"))
            self.show_head()

        self.run_task("way-back", lambda session, cancel: session.return_path(result, cancel=cancel), arrived)

    def explain_drop(self) -> None:
        """Name the drop that the verdict rests on, where the southbound contents are at hand."""
        result = self.result

        def question(session: Session, cancel: Cancel) -> str:
            from ko_tui.backend.trace.replay import replay_trace
            from ko_tui.backend.trace.simulator_cache import MAX_AGE, southbound_is_cached
            from ko_tui.ovn.explain.verdict import main_outcome
            from ko_tui.ovn.simulate.drop_reason import lost

            outcome = main_outcome(result.explained.trace)
            if outcome is None or outcome.stage is None or not southbound_is_cached(session):
                return ""
            with replay_trace(session, result, cancel=cancel, max_age=MAX_AGE) as replay:
                ends = lost(replay.simulation)
                end = next((end for end in ends if end.end.visited.name == outcome.stage.name), None)
                return replay.explain(end).sentence if end else ""

        def arrived(sentence: str) -> None:
            if sentence:
                self.result = self.result.with_closest_miss(sentence)
            self.show_head()

        self.run_task("why-dropped", question, arrived)

    def on_resize(self) -> None:
        if self.is_mounted:
            self.show_head()

    def show_head(self) -> None:
        width, height = self.app.size
        keys = {name: shown[0] for name, shown in keys_of(self).items()}
        lines = head_lines(self.result, width, HEAD_ROWS[height >= TALL], keys)
        self.query_one("#verdict", Static).update(FoldedText(lines))

    def _began_elsewhere(self) -> bool:
        """Return whether the packet was sent in another cluster than this screen's, and say so."""
        if cluster := self.result.cluster:
            self.notices.show(
                tr("This trace began in cluster {cluster}. Open that cluster with :ctx.", cluster=cluster),
                "warn",
            )
        return bool(cluster)

    def action_reply(self) -> None:
        if self._began_elsewhere():
            return
        result = self.result
        if result.return_path is not None:
            self._show_reply(result.return_path.result)
            return

        self.run_task("trace", lambda session, cancel: session.trace_reply(result, cancel=cancel), self._show_reply,
                 label=tr("tracing the reply"), opens_screen=True)  # fmt: skip

    def _show_reply(self, result: TraceResult) -> None:
        self.app.push_screen(make_screen("trace result", result, "reply"))

    def action_since(self) -> None:
        """Open since when this connection works or not."""
        self.app.push_screen(make_screen("history", self.result.plan.request))

    def action_fix(self) -> None:
        """Open the repairs of this connection, each tried on a copy of the databases."""
        from ko_tui.screens.what_if import fix

        self.run_task(
            "fix",
            partial(fix, self.result.plan.request),
            lambda lines: self.show_text("Repairs", lines=lines),
            label=tr("computing flows"),
            opens_screen=True,
        )

    async def action_edit(self) -> None:
        if self._began_elsewhere():
            return
        await self.app.push_screen(make_screen("trace", self.result.plan.request))

    def with_datapath(self, then: Callable[[TraceResult], object]) -> None:
        """Trace the packet through the nodes' OpenFlow, if it was not yet."""
        result = self.result
        if self._began_elsewhere():
            return
        if result.datapath is not None:
            then(result)
            return

        def arrived(datapath: DatapathTrace) -> None:
            self.result = traced = replace(self.result, datapath=datapath)
            self.show_head()
            then(traced)

        self.run_task("datapath", lambda session, cancel: session.datapath(result, cancel=cancel), arrived,
                 label=tr("tracing on the nodes"), opens_screen=True)  # fmt: skip

    def action_follow(self) -> None:
        self._follow(probe=False)

    def action_probe(self) -> None:
        """Ask before packets are sent."""
        from ko_tui.backend.follow.packets import CannotFollowError, require_sender_in_cluster

        if self._began_elsewhere():
            return
        if not check_write_mode(
            self,
            tr("A probe sends packets, and ko-tui is read-only."),
            tr("Start ko-tui with --allow-write, or press f to count the packets of the pod itself."),
        ):
            return
        try:
            require_sender_in_cluster(self.result)
        except CannotFollowError as error:
            self.notices.show_error(error)
            return
        source = self.result.plan.source.key
        effect: Line = [(tr("Sends a few packets as {source}.", source=source), "warn")]
        confirm_change(self, [effect], source, lambda: self._follow(probe=True))

    def _follow(self, *, probe: bool) -> None:
        if self._began_elsewhere():
            return
        from ko_tui.backend.follow.packets import CannotFollowError, require_live_cluster

        assert self.session is not None
        try:
            require_live_cluster(self.session)
        except CannotFollowError as error:
            self.notices.show_error(error)
        else:
            self.app.push_screen(make_screen("follow", self.result, probe=probe))

    def action_counts(self) -> None:
        def counted(result: TraceResult) -> None:
            assert result.datapath is not None
            self.count(result.datapath)

        self.with_datapath(counted)

    def action_compare(self) -> None:
        """Prompt for the other sender, or another packet."""
        open_command_prompt(self, "compare ")

    def take_compare(self, words: str) -> None:
        """Trace the packet of this line as this one was traced, and show where the two part."""
        result = self.result
        if words == BEFORE:
            if self.before is None:
                self.notices.show(
                    tr("No earlier trace to compare with. Press a to repeat the trace."), "warn"
                )
            else:
                self._show_comparison(self.before, result)
            return

        def question(session: Session, cancel: Cancel) -> TraceResult:
            from ko_tui.backend.trace.request import parse_other

            return session.trace(session.plan(parse_other(words, result.plan.request)), cancel=cancel)

        self.run_task("trace", question, lambda other: self._show_comparison(result, other),
                 label=tr("tracing the other packet"), opens_screen=True)  # fmt: skip

    def _show_comparison(self, a: TraceResult, b: TraceResult) -> None:
        self.show_text(N_("two packets"), lines=two_traces_lines(a, b))

    def action_name(self) -> None:
        self.notices.show(tr("Usage: :name NAME"), "warn")

    def take_name(self, words: str) -> None:
        request = self.result.plan.request
        remember_trace(self, request, str(self.result.whole.verdict), name=words)
        self.notices.show(tr("Saved as {words!r}; the trace form lists it first.", words=words), "good")

    def file_text(self, path: Path) -> str:
        info = self.session.info if self.session is not None else None
        return export.export(
            self.result, export.FORMS.get(path.suffix, "text"), info, to_record(self.taken_at)
        )

    def save_text(self) -> str:
        return export.as_text(self.result)

    def exact_commands(self) -> list[str]:
        notes = [f"# {visible(note)}" for note in self.result.whole.notes]
        notes += [f"# > {visible(step)}" for step in self.result.whole.next_steps]
        return [*shell_commands(self.result), *notes]

    def raw_text(self) -> tuple[str, str]:
        return "\n".join(part.explained.trace.text for part in self.result.parts), "trace"
