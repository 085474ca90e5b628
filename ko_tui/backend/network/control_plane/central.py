"""The facts about ovn-central: its pods, the members of both databases, and ovn-northd. They raise UnreadError."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import ClassVar

from msgspec import Struct

from ko_tui.backend.access.cluster.pods import CENTRAL, why_not_running
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success, unknown_format
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import (
    ContainerNotFoundError,
    ForbiddenError,
    NotInSnapshotError,
    advice_for_inconclusive,
    is_inconclusive,
)
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.central import DISK_SPACE, query_daemons
from ko_tui.backend.model.facts.members import RaftMember, member_commands, members_in
from ko_tui.backend.model.facts.northd import NORTHD_STATUS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.raft_state import accepts_writes
from ko_tui.errors import KoError
from ko_tui.ovn.output.cluster_status import parse_status
from ko_tui.ovn.output.daemon_errors import silence_kind
from ko_tui.ovn.output.northd_status import parse_northd
from ko_tui.texts.i18n import N_, tr

_MEMBERS: Mapping[DatabaseName, str] = {"nb": N_("northbound members"), "sb": N_("southbound members")}


class NorthdHealth(Struct, frozen=True):
    """One ovn-northd. ``state`` is active, standby or paused, or "" if it did not respond; ``problem`` is why.

    If no command reached its pod, ``unreached`` is the advice for that, and ``error`` is the error without its title.
    """

    pod: str
    node: str
    state: str
    problem: str = ""
    unreached: str = ""
    error: str = ""

    not_in_json: ClassVar = ("error",)


@fact("components")
def central_pods(model: Model) -> Sequence[Pod]:
    """Return the pods of ovn-central, ready or not."""
    return list(map(Pod, model.cluster.current_pods(CENTRAL)))


def central_namespace(model: Model) -> str:
    """Return the namespace of ovn-central, which can differ from that of Kube-OVN."""
    return next((pod.namespace for pod in central_pods(model)), model.cluster.central_namespace)


@fact("components")
def raft_members(model: Model, database: DatabaseName) -> Sequence[RaftMember]:
    """Return the members of a database. They are unread if the user may query none of them."""
    members = members_in(query_daemons(model, database), database)
    if members and all(member.forbidden for member in members):
        reason = members[0].problem
        if len(members) > 1:
            reason = tr("{problem} (and {count} more)", problem=reason, count=len(members) - 1)
        raise UnreadError(reason, source=_MEMBERS[database])
    return members


def known_members(model: Model) -> dict[DatabaseName, Sequence[RaftMember]]:
    """Return the members of the databases that can be read."""
    members = {}
    for database in _MEMBERS:
        with suppress(UnreadError):  # the checks of that database report it
            members[database] = raft_members(model, database)
    return members


def have_leaders(model: Model) -> bool:
    """Return whether both databases accept writes; True if that is unknown."""
    return all(map(accepts_writes, known_members(model).values()))


@fact(CENTRAL)
def require_responses(model: Model) -> None:
    """Raise UnreadError if a command has not reached one of the pods."""
    for queried in query_daemons(model):
        for argv, run in queried.runs.items():
            if argv == DISK_SPACE and isinstance(run, (ForbiddenError, NotInSnapshotError)):
                continue  # older roles and snapshots lack it
            if isinstance(run, KoError) and is_inconclusive(run):
                raise UnreadError.of(run, CENTRAL, Pod(queried.pod).node)
        for status, storage in (member_commands("nb"), member_commands("sb")):
            _require_known_reply(queried.runs.get(status), queried.runs.get(storage))


def _require_known_reply(status: CommandRun | KoError | None, storage: CommandRun | KoError | None) -> None:
    """Raise ClusterError if a database server's reply is neither its state nor a sign that it is down."""
    if not isinstance(status, CommandRun) or silence_kind(status.stdout, status.stderr):
        return
    kind = parse_status(status.stdout, status.stderr).kind
    if kind in ("silent", "unreadable"):
        raise unknown_format(require_success(status))
    if isinstance(storage, CommandRun) and not (
        status.exit_code or silence_kind(storage.stdout, storage.stderr)
    ):
        require_success(storage)


@fact("northd")
def northd_states(model: Model) -> Sequence[NorthdHealth]:
    """Return the ovn-northd of each pod. They are unread if the user may query none of them."""
    outcomes = [(Pod(queried.pod), queried.runs[NORTHD_STATUS]) for queried in query_daemons(model, "northd")]
    refusals = [outcome for _, outcome in outcomes if isinstance(outcome, ForbiddenError)]
    if refusals and len(refusals) == len(outcomes):
        raise refusals[0]
    return sorted((_northd(pod, run) for pod, run in outcomes), key=lambda northd: northd.pod)


def _northd(pod: Pod, run: CommandRun | KoError) -> NorthdHealth:
    if isinstance(run, KoError):
        return _failed_northd(pod, run)
    status = parse_northd(run.stdout, run.stderr)
    return NorthdHealth(pod.name, pod.node, status.state, status.problem)


def _failed_northd(pod: Pod, error: KoError) -> NorthdHealth:
    """Return an ovn-northd that did not respond. Its problem is worded like a member's, so that it is shown once."""
    if isinstance(error, ContainerNotFoundError) and (why := why_not_running(pod.raw)):
        problem = why
    elif is_inconclusive(error):
        problem = f"{error.title}: {error.what}"
    else:
        problem = error.what
    return NorthdHealth(pod.name, pod.node, "", problem, advice_for_inconclusive(error), error.what)
