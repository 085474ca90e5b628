"""A connection with its outcome and its explanation."""

from functools import cached_property

from msgspec.structs import replace

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection import explanation, judge, view
from ko_tui.backend.paths.connection.data import ConnectionData, Path
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.faults import as_finding
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.ovn.explain.model import ExplainedTrace


class Connection(ConnectionData, frozen=True, dict=True):
    """What the commands and screens read. Each derived value is computed once."""

    @cached_property
    def outcome(self) -> Outcome:
        return judge.outcome(self)

    @property
    def works(self) -> bool | None:
        """The outcome as yes or no; None if it is not checked."""
        return self.outcome.works

    @cached_property
    def diagnosis(self) -> Diagnosis:
        return explanation.diagnosis(self)

    @property
    def headline(self) -> str:
        return explanation.headline(self, self.diagnosis)

    @cached_property
    def explained(self) -> ExplainedTrace:
        """The shown path as the renderers of a trace take it."""
        return view.shown_trace(self, self.diagnosis)

    @property
    def failed_reply(self) -> Leg | None:
        """The leg of a reply that OVN loses."""
        is_lost = self.path.ends_in_reply and self.path.end.is_loss and self.works is False
        return self.path.reply_leg if is_lost else None

    def showing(self, path: Path) -> Connection:
        """Return the connection with a path in place of the shown one."""
        return replace(self, paths=(*self.paths[: self.shown], path, *self.paths[self.shown + 1 :]))

    def depending_on(self, *hops: Hop) -> Connection:
        """Return the connection with further hops that all paths share."""
        return replace(self, shared=self.shared + hops)

    def noting(self, *notes: Fault | Finding, replacing: tuple[type[Fault], ...] = ()) -> Connection:
        """Return the connection with further notes, and without those of the classes ``replacing``."""
        kept = (note for note in self.notes if not isinstance(note.fault, replacing))
        return replace(self, notes=(*kept, *map(as_finding, notes)))
