"""Commands that open more about something: the object or logs behind a line, or an explanation of a text."""

from collections.abc import Callable, Mapping
from functools import partial

from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.explain.set_names import is_set_reference
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import Line
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.frame.prompt.file_names import expand_home
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.explain.query import is_literal
lazy from ko_tui.backend.commands.explain.terms import is_term
lazy from ko_tui.backend.model.facts.manifests import read_manifest
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.screens.flows.output_explainer import (
    Explanation,
    explain_file,
    explain_output,
    explain_term_in,
)
lazy from ko_tui.screens.frame.links import ObjectLookup


class Inspector:
    """Opens objects, logs and explanations from a screen."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen

    def action_object(self) -> None:
        self.open_object(self._screen.current_object())

    def open_object(self, lookup: ObjectLookup) -> None:
        """Show a Kubernetes object as YAML, or the northbound row if it has no such object."""
        if lookup is None:
            self._show_manifest(None)
            return
        self._screen.run_task(
            "object-yaml",
            partial(_find_manifest, lookup),
            self._show_manifest,
            label=tr("finding the object"),
            opens_screen=True,
        )

    def _show_manifest(self, title_and_text: tuple[str, str] | None) -> None:
        if title_and_text is None:
            self._screen.notices.warn(tr("No object for this line."))
        else:
            self._screen.show_text(*title_and_text)

    def action_logs(self) -> None:
        """Follow the logs of the daemons that connect pods on the current line's node."""
        screen = self._screen
        if node := screen.current_node():
            screen.app.push_screen(make_screen("logs", screen.mode, node, screen.current_port()))
        else:
            screen.notices.warn(tr("No node on this line."))

    def action_explain(self) -> None:
        open_command_prompt(self._screen, "explain ")

    def take_explain(self, term: str) -> None:
        """Explain a term of OVN, a match, an action, or the text of a file."""
        # The first paint must not wait for the backend.
        if is_term(term):
            self._explain_term(term)
            return
        path = expand_home(term)
        if is_literal(path):
            self.explain(term)
        else:
            self._run_explanation(partial(_explain_file, path))

    def _explain_term(self, term: str) -> None:
        """Explain a term. Only a set needs the cluster: any other term is explained without it, if it fails."""
        screen = self._screen
        term_lines = partial(_term_lines, term, screen.size.width - FRAME)

        def show(lines: list[Line]) -> None:
            screen.show_text(term, lines=lines)

        def show_without_cluster(_error: KoError) -> None:
            try:
                show(term_lines(None, None))
            except UsageError as error:
                screen.notices.warn(error.what)

        screen.run_task(
            "explain",
            term_lines,
            show,
            label=tr("explaining"),
            on_error=None if is_set_reference(term) else show_without_cluster,
            opens_screen=True,
        )

    def explain(self, text: str) -> None:
        """Explain output of OVN, Open vSwitch or a node, with the names of this cluster."""
        self._run_explanation(partial(_explain, text))

    def _run_explanation(self, explain: Callable[[int, Cluster, Cancel], Explanation]) -> None:
        self._screen.run_task(
            "explain",
            partial(explain, self._screen.size.width - FRAME),
            lambda explanation: self._show_explanation(*explanation),
            label=tr("explaining"),
            opens_screen=True,
        )

    def _show_explanation(self, text: str, lines: list[Line], objects: Mapping[str, ObjectRef]) -> None:
        screen = self._screen
        if lines:
            screen.app.push_screen(make_screen("explanation", screen.mode, text, lines, objects))
        else:
            screen.notices.warn(tr("Text not recognized. Specify a term, match, action, trace, flow or log."))


def _find_manifest(lookup: ObjectLookup, session: Cluster, _cancel: Cancel) -> tuple[str, str] | None:
    reference = lookup(session) if callable(lookup) else lookup
    return read_manifest(session, reference) if reference is not None else None


def _explain(text: str, width: int, session: Cluster, _cancel: Cancel) -> Explanation:
    return text, *explain_output(session, text, width)


def _explain_file(name: str, width: int, session: Cluster, cancel: Cancel) -> Explanation:
    return explain_file(session, name, width, cancel)


def _term_lines(term: str, width: int, session: Cluster | None, _cancel: Cancel | None) -> list[Line]:
    return explain_term_in(session, term, width)
