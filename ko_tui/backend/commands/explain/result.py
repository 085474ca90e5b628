"""The result of ``explain``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec import UNSET, UnsetType, field

from ko_tui.backend.commands.query import Result
from ko_tui.ovn.explain.model import Sentence
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.object_ref import ObjectRef

if TYPE_CHECKING:  # ``explain --help`` and ``--check`` do not load the explanations
    from ko_tui.backend.commands.explain.sections import ExplainedSection
    from ko_tui.ovn.explain.glossary import Term
    from ko_tui.ovn.explain.trace.comparison import TraceComparison


class ExplainResult(Result, frozen=True):
    """What ``explain`` found. It has ``terms``, ``sentences``, a ``comparison``, or ``sections`` and ``logs``.

    ``ok`` is False if nothing could be explained, if compared traces diverge, or if a checked text is invalid.
    The findings are ``explain.disagreement`` for outputs that contradict each other, and ``explain.skipped`` for text
    that could not be read. ``explain.first_failure`` is the earliest failure or warning in a folder or archive.
    ``explain.other_release`` means that the release lacks the term. ``explain.destination`` is the destination
    in an application's error.
    """

    sections: Sequence[ExplainedSection] = ()
    terms: Sequence[Term] | UnsetType = UNSET
    sentences: Sequence[Sentence] | UnsetType = UNSET  # of --match or --action
    logs: Mapping[str, ExplainedState] | UnsetType = UNSET  # of an archive, by file name
    comparison: TraceComparison | UnsetType = UNSET
    is_diff: bool = False  # the text is a diff of two traces
    objects: Mapping[str, ObjectRef] = field(
        default_factory=dict
    )  # by the tokens in the text that stand for them
    failure_status: int = 1

    not_in_json: ClassVar[tuple[str, ...]] = ("is_diff", "objects", "failure_status")

    @property
    def exit_status(self) -> int:
        return 0 if self.ok else self.failure_status
