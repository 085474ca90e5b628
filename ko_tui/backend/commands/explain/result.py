"""The result of ``explain``."""

from collections.abc import Mapping, Sequence
from typing import ClassVar, Literal

from msgspec import UNSET, Struct, UnsetType, field

from ko_tui.backend.commands.query import Result
from ko_tui.ovn.explain.model import ExplainedFlow, Sentence
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.versions import OvnVersion
lazy from ko_tui.backend.commands.explain.sections import ExplainedSection
lazy from ko_tui.backend.model.flows.named_sets import NamedSet
lazy from ko_tui.ovn.explain.glossary import Term
lazy from ko_tui.ovn.explain.pipeline_tables import ListedPipeline
lazy from ko_tui.ovn.explain.register_map import RegisterUse
lazy from ko_tui.ovn.explain.trace.comparison import TraceComparison


class FlowOrigin(Struct, frozen=True):
    """Where tables and registers were read: in the flows of the cluster or the demo, or in the list of a release."""

    source: Literal["cluster", "demo", "release"]
    version: OvnVersion


class TableExample(Struct, frozen=True):
    """A typical flow of a table."""

    stage: str
    datapath: str
    priority: int
    match: str
    actions: str
    explained: ExplainedFlow

    not_in_json: ClassVar[tuple[str, ...]] = ("explained",)


class ExplainResult(Result, frozen=True):
    """What ``explain`` found.

    It has ``terms`` and their ``examples``, ``registers``, a ``pipeline``, ``sets``, ``sentences``, a ``comparison``,
    or ``sections`` and ``logs``.

    ``ok`` is False if nothing could be explained, if compared traces diverge, or if a checked text is invalid.
    The findings are ``explain.disagreement`` for outputs that contradict each other, and ``explain.skipped`` for text
    that could not be read. ``explain.first_failure`` is the earliest failure or warning in a folder or archive.
    ``explain.other_release`` means that the release lacks the term. ``explain.destination`` is the destination
    in an application's error. ``explain.flows_unread`` means that the cluster's flows could not be read.
    """

    sections: "Sequence[ExplainedSection]" = ()
    terms: "Sequence[Term] | UnsetType" = UNSET
    examples: Sequence[TableExample] | UnsetType = UNSET
    registers: "Sequence[RegisterUse] | UnsetType" = UNSET
    pipeline: "ListedPipeline | UnsetType" = UNSET
    flows: FlowOrigin | UnsetType = UNSET
    sets: "Sequence[NamedSet] | UnsetType" = UNSET
    sentences: Sequence[Sentence] | UnsetType = UNSET  # of --match or --action
    logs: Mapping[str, ExplainedState] | UnsetType = UNSET  # of an archive, by file name
    comparison: "TraceComparison | UnsetType" = UNSET
    is_diff: bool = False  # the text is a diff of two traces
    objects: Mapping[str, ObjectRef] = field(
        default_factory=dict
    )  # by the tokens in the text that stand for them
    failure_status: int = 1

    not_in_json: ClassVar[tuple[str, ...]] = ("is_diff", "objects", "failure_status")

    @property
    def is_of_term(self) -> bool:
        """Whether it explains a term, a topic or a set."""
        return any(part is not UNSET for part in (self.terms, self.registers, self.pipeline, self.sets))

    @property
    def exit_status(self) -> int:
        return 0 if self.ok else self.failure_status
