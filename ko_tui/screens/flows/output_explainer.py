"""Explaining the output of OVN and Open vSwitch tools, with the names of the open cluster."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from ko_tui.backend.commands.explain.cluster_names import explain_with_names
from ko_tui.backend.commands.explain.terms import explain_term
from ko_tui.backend.model.facts.northd import ovn_version
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.explain.sections import explanation_lines
from ko_tui.render.explain.terms import term_lines
from ko_tui.render.lines import Line

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.ovn.object_ref import ObjectRef


def explain_output(session: Cluster, text: str, width: int) -> tuple[list[Line], Mapping[str, ObjectRef]]:
    """Return the explanation of an output, and the objects that it mentions, by token.

    There are no lines if the output cannot be explained.
    """
    result = explain_with_names(session, text)
    return explanation_lines(result, width), result.objects


def explain_term_in(session: Cluster | None, term: str) -> list[Line]:
    """Return the meanings of a term in the release of a cluster; without one, in the default release."""
    return term_lines(explain_term(term, ovn_version(session) if session else DEFAULT))
