"""Explaining the output of OVN and Open vSwitch tools, with the names of the open cluster."""

from collections.abc import Mapping

from msgspec import UNSET

from ko_tui.backend.commands.explain.cluster_names import explain_with_names
from ko_tui.backend.commands.explain.inputs import explain_input
from ko_tui.backend.commands.explain.terms import existing_path, explain_bare_name, explain_term
from ko_tui.backend.model.facts.northd import ovn_version
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.explain.sections import explanation_lines, section_lines
from ko_tui.render.explain.state import archive_lines
from ko_tui.render.explain.terms import term_lines
from ko_tui.render.lines import Line
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.explain.result import ExplainResult
lazy from ko_tui.ovn.object_ref import ObjectRef

type Explanation = tuple[str, list[Line], Mapping[str, ObjectRef]]
"""The original text, the lines of its explanation, and the objects that it mentions, by token."""


def explain_output(session: Cluster, text: str, width: int) -> tuple[list[Line], Mapping[str, ObjectRef]]:
    """Return the explanation of an output, and the objects that it mentions, by token.

    There are no lines if the output cannot be explained.
    """
    result = explain_with_names(session, text)
    return explanation_lines(result, width), result.objects


def explain_file(session: Cluster, name: str, width: int, cancel: Cancel) -> Explanation:
    """Return the explanation of a file, folder or archive. Logs that are read as a stream add no text."""
    texts: list[str] = []

    def explain(text: str) -> ExplainResult:
        texts.append(text)
        return explain_with_names(session, text)

    if sets := explain_bare_name(name, session):
        return name, term_lines(sets, width), {}
    path = existing_path(name, tr("Specify a term such as reg0[2], or a file."))
    result = explain_input(path, explain, cancel)
    lines = explanation_lines(result, width)
    if result.logs is not UNSET:
        lines = [*archive_lines(result), *section_lines(result, width)]
    return "\n".join(texts), lines, result.objects


def explain_term_in(session: Cluster | None, term: str, width: int) -> list[Line]:
    """Return the meanings of a term in a cluster; without one, in the default release and the demo's flows."""
    return term_lines(explain_term(term, ovn_version(session) if session else DEFAULT, session), width)
