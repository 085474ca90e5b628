"""The parts of the control plane as subjects."""

from collections.abc import Collection, Hashable, Iterable, Sequence
from functools import partial
from typing import Any, ClassVar, Self

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import (
    COMPONENT,
    Check,
    Cost,
    DaemonProblem,
    Layer,
    ObjectKey,
    Problem,
    Subject,
)
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.network.control_plane.central import central_namespace, raft_members, require_responses


class PlaneSubject(Subject, frozen=True):
    """A part of the control plane. ``names`` are all subjects of its type."""

    names: ClassVar[Sequence[str]] = ()
    cost = Cost.EXTRA_READS
    object_kinds: ClassVar[Collection[str]] = (COMPONENT,)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return [cls(name, "") for name in cls.names]

    @property
    def object(self) -> ObjectKey:
        return COMPONENT, CENTRAL

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        """Return the checks themselves, since nearly all their time is spent on reads."""
        return [SlowRead(partial(_read_for, check, model, self)) for check in self.checks()]


def _read_for(check: Check[Any], model: Model, subject: Subject) -> None:
    list(check(model, subject))


class CentralPart(PlaneSubject, frozen=True):
    """A subject whose checks use what the daemons in ovn-central report."""


@CentralPart.check
def check_responses(model: Model, part: CentralPart) -> Sequence[Problem]:
    """Mark a subject as unread if a report is missing. Its other checks still judge the rest."""
    require_responses(model)
    return ()


class Central(CentralPart, frozen=True):
    """ovn-central as a whole."""

    names = (CENTRAL,)


class Northd(CentralPart, frozen=True):
    """All instances of ovn-northd."""

    names = ("ovn-northd",)


class Tables(PlaneSubject, frozen=True):
    """The sizes of the southbound tables."""

    names = ("southbound tables",)
    cost = Cost.WHOLE_KIND


class NorthboundRows(PlaneSubject, frozen=True):
    """The rows that ovn-northd translates."""

    names = ("northbound rows",)


class Components(PlaneSubject, frozen=True):
    """The Deployments and DaemonSets of Kube-OVN, and their pods."""

    names = ("Kube-OVN",)


class RaftCluster(CentralPart, frozen=True):
    """The servers of one database, named after its schema."""

    names = tuple(SCHEMA.values())

    @property
    def database(self) -> DatabaseName:
        return "nb" if self.name == SCHEMA["nb"] else "sb"

    @property
    def daemon(self) -> str:
        return f"ovsdb-server-{self.database}"

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return [SlowRead(partial(raft_members, model, self.database))]


class RaftProblem(DaemonProblem, frozen=True):
    """A problem of one database. Each is a finding of its own, unless a subclass has a wider group."""

    subject: RaftCluster
    layer = Layer.RAFT

    @property
    def group(self) -> Hashable:
        return self

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        names = " and ".join(problem.subject.name for problem in group)
        return {"names": names, "database": self.subject.database}


class MemberProblem(RaftProblem, frozen=True):
    """A problem that the servers of both databases in a ``pod`` usually share."""

    pod: str
    node: str

    @property
    def group(self) -> Hashable:
        return type(self), self.pod

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [("Pod", f"{central_namespace(model)}/{self.pod}")]
