"""The problem that a northbound row does not match the objects."""

from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from typing import ClassVar, Literal, Self

from msgspec.structs import asdict

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.guard.check import check
from ko_tui.backend.access.objects import HasMetadata
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.model.advice import shell_command
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import cluster_now, unix_time
from ko_tui.backend.model.model import NORTHBOUND, Model
from ko_tui.backend.model.problem import Capability, Problem
from ko_tui.backend.model.row_subjects import ObjectRows, TableRow
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.backends import TRIGGERED_AT
from ko_tui.errors import KoError
from ko_tui.ovn.explain.changes.deltas import NBCTL
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import NULL
from ko_tui.ovn.ovsdb.history import History
from ko_tui.texts.i18n import N_, join, tr

DifferenceType = Literal["missing", "stale", "different", "unowned"]
"""A row or member is ``missing``, is ``stale`` (its owner no longer needs it), has other values, or has no owner."""

MAX_EVIDENCE = 3  # differences that a finding shows


class Difference(Problem, frozen=True, kw_only=True):
    """One row, column or member of a set. The texts can also use {kind} and {name} of its owner, and {pods}."""

    subject: ObjectRows | TableRow
    type: DifferenceType
    table: str
    row: str = ""  # its name, or that of the parent of a row that has none
    uuid: str = ""  # "" if it does not exist
    column: str = ""
    expected: str = ""  # the value or member, as OVN prints it
    actual: str = ""
    seen: str = ""  # replaces the evidence that is made from the fields above
    case: str = ""  # selects one of the ``effects``; differences of one case are one finding
    affected: Sequence[str] = ()  # the keys of the pods whose traffic changes
    changed_at: str = ""  # the last change of the objects for which the controller writes the row
    belongs_to: ObjectRef | None = None  # if that is not the owner of its subject
    fix: str = ""  # for the advice: a sentence
    command: str = ""
    harm: str = ""  # a sentence about a packet that shows it; see ``harm/``

    is_predicted: ClassVar[bool] = True
    """Whether it rests on our model of the controller. It is then a note, unless a packet shows harm."""
    is_central: ClassVar[bool] = True
    """Whether kube-ovn-controller is meant to correct it."""
    delay = 10.0
    impacts: ClassVar[Mapping[str, str]] = {}
    evidence = "{details}"
    impact = "{outcome}"
    advice = N_(
        "Restart kube-ovn-controller, which writes it ({interrupts_controller}): kubectl rollout restart -n "
        "{namespace} deployment kube-ovn-controller"
    )

    def __hash__(self) -> int:
        return hash(self.identity)

    @property
    def owner(self) -> ObjectRef:
        return self.belongs_to or self.subject.owner

    @property
    def label(self) -> str:
        return self.owner.path

    @property
    def about(self) -> str:
        return self.label

    @property
    def identity(self) -> Hashable:
        return self.key, self.subject, self.table, self.row, self.column, self.expected, self.actual

    @property
    def group(self) -> Hashable:
        return type(self), self.case

    @property
    def is_fault(self) -> bool:
        """Whether it is more than a note."""
        return self.severity is not Severity.INFO

    @property
    def endpoints(self) -> Sequence[str]:
        """The keys of the endpoints that show it as their problem."""
        return self.affected

    def facts(self) -> dict[str, object]:
        fields = {name: value for name, value in asdict(self).items() if value}
        return (
            fields
            | self.merged_facts([self])
            | {
                "subject": self.label,
                "kind": self.owner.kind,
                "name": self.label,
                "difference": self.type,
                "outcome": tr(self.impacts.get(self.case, "")),
            }
        )

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        owners = {problem.label for problem in group}
        affected = sorted({key for problem in group for key in problem.affected})
        shown = sorted(group, key=lambda problem: not problem.harm)
        seen = _evidence(shown, with_owners=len(owners) > 1)
        harm = shown[0].harm
        return {
            "details": tr("{harm}: {seen}", harm=harm, seen=seen) if harm else seen,
            "affected": affected,
            "pods": tr("1 pod") if len(affected) == 1 else tr("{count:,} pods", count=len(affected)),
            "rows": list(dict.fromkeys(problem.uuid for problem in group if problem.uuid)),
            "seen": seen,
        }

    def describe(self) -> str:
        """Return what differs, as a phrase."""
        if self.seen:
            return self.seen
        row = f"{self.table} {self.row}".strip()
        if self.type == "different":
            return describe_values(row, self.column, self.expected, self.actual)
        if self.type == "missing":
            text = N_("{row} lacks {value}") if self.expected else N_("{row} does not exist")
        else:
            text = N_("{row} still has {value}") if self.actual else N_("{row} still exists")
        return tr(text, row=row, value=self.expected or self.actual)

    @property
    def requires(self) -> Capability:
        return Capability.CONTROLLER | Capability.DATABASES if self.is_central else Capability.NONE

    def rules_out(self, model: Model, cause: Problem) -> bool:
        """A controller that is down does not alter a row."""
        return bool(self.uuid) and self.uuid in read_or((), _rows_written_by_hand, model)

    def input_age(self, model: Model) -> float:
        return cluster_now(model.cluster) - unix_time(self.changed_at)

    def is_idle(self, before: Model, after: Model) -> bool:
        return before.database.table(self.table) is after.database.table(self.table)

    def is_being_written(self, model: Model) -> bool:
        """For a leftover row, a write to any row of its table counts."""
        rows = _written_rows(model, self.table, self.delay)
        if self.type in ("stale", "unowned"):
            return bool(rows)
        return self.uuid in rows if self.uuid else any(rows.values())


def differences_in(problems: Iterable[Problem]) -> list[Difference]:
    """Return the differences among problems."""
    return [problem for problem in problems if isinstance(problem, Difference)]


def describe_values(row: str, column: str, expected: str, actual: str) -> str:
    """Return the phrase that a column has the wrong value."""
    return tr(
        "{row} has {column}={actual}, expected {expected}",
        row=row,
        column=column,
        actual=actual or "[]",
        expected=expected or "[]",
    )


def nbctl_command(*arguments: str) -> str:
    """Return the shell command that runs ovn-nbctl."""
    access = [] if check("ovn-nbctl", arguments).allowed else ["--allow-write"]
    return shell_command(["ko-tui", *access, "nbctl", *arguments])


def last_change(*items: HasMetadata | None) -> str:
    """Return the last change of some objects, as far as they record it, in RFC 3339; "" if they do not."""
    times = [""]
    for item in filter(None, items):
        times += item.metadata.creation_timestamp, item.annotations.get(TRIGGERED_AT, "")
        times += (entry.time for entry in item.metadata.managed_fields if not entry.subresource)
    return max(times)


def _evidence(differences: Sequence[Difference], *, with_owners: bool) -> str:
    texts = dict.fromkeys(
        join(": ", (item.label, item.describe())) if with_owners else item.describe() for item in differences
    )
    shown = join("; ", list(texts)[:MAX_EVIDENCE])
    more = len(texts) - MAX_EVIDENCE
    return tr("{shown}; and {more:,} more", shown=shown, more=more) if more > 0 else shown


def northbound_history(cluster: Cluster) -> History | None:
    """Return the log of the northbound database; None in strict mode, if it is large, or if it was not saved."""
    with noting_missed(KoError):
        return read_database_log(cluster, "nb", limit=SMALL_MB).history
    return None


@fact(NORTHBOUND)
def _rows_written_by_hand(model: Model) -> Collection[str]:
    """Return the UUIDs of the rows that ovn-nbctl has written since kube-ovn-controller last did."""
    history = northbound_history(model.cluster)
    writers = {
        uuid: transaction.comment
        for transaction in (history.transactions if history else ())
        if not transaction.comment or transaction.comment.startswith(NBCTL)
        for _, uuid, _ in transaction.rows()
    }
    return {uuid for uuid, comment in writers.items() if comment}


@fact(NORTHBOUND)
def _written_rows(model: Model, table: str, seconds: float) -> Mapping[str, bool]:
    """Return the UUIDs of the rows that kube-ovn-controller has just written, each with whether it was deleted."""
    history = northbound_history(model.cluster)
    since = cluster_now(model.cluster) - seconds
    return {
        uuid: change == NULL
        for transaction in (history.transactions if history else ())
        if transaction.time > since and not transaction.comment
        for _, uuid, change in transaction.rows([table])
    }
