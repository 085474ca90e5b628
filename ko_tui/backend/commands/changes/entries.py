"""The entries and findings in the result of ``changes``."""

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.model.database_log.log import DatabaseLog
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.texts.i18n import N_
from ko_tui.util.escaping import utc_time


class ChangeEntry(Struct, frozen=True):
    """The change of one object."""

    time: str | None  # in RFC 3339 form
    number: int
    kind: str
    namespace: str
    name: str
    text: Sequence[str]  # one phrase for each difference
    commands: Sequence[str]  # of ovn-nbctl, if it was changed by hand
    writer: str
    maybe_uncommitted: bool  # it follows the last commit in a database file, and may never have taken effect


class UnverifiedHistory(Fault, frozen=True):
    key = "history.unverified"
    severity = Severity.UNKNOWN
    title = N_("The history could not be compared with the database: it may be incomplete.")
    about: str


def log_findings(log: DatabaseLog) -> list[Finding]:
    """Return a finding if a log could not be compared with its database."""
    return [Finding.of(UnverifiedHistory(log.pod))] if log.unverified else []


def change_entry(change: ObjectChange) -> ChangeEntry:
    """Return a change as a result lists it."""
    return ChangeEntry(
        time=utc_time(change.time),
        number=change.number,
        kind=change.object.kind,
        namespace=change.object.namespace,
        name=change.object.name,
        text=change.parts,
        commands=change.commands,
        writer=change.writer,
        maybe_uncommitted=change.maybe_uncommitted,
    )
