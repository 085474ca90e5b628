"""Check that the servers of a database form one cluster with one leader."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.pods import why_not_running
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.facts.nodes import unready_nodes
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Layer, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import central_namespace, central_pods, raft_members
from ko_tui.backend.network.control_plane.raft_state import (
    accepts_writes,
    clustered,
    is_down,
    joined,
    leads,
    may_be_restored,
    silent_members,
)
from ko_tui.backend.network.control_plane.subject import RaftCluster, RaftProblem
from ko_tui.backend.network.control_plane.workloads import PREVIOUS_LOG
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.ovn.output.cluster_status import quorum
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

# From ovn-appctl; only this differs between the databases.
_SOCKET_PATH = regex(r': cannot connect to "[^"]*"')


class Outage(RaftProblem, frozen=True):
    severity = Severity.CRITICAL
    requires = Capability.RUNNING

    @property
    def stops(self) -> Capability:
        return Capability.DATABASES | (
            Capability.SOUTHBOUND if self.subject.database == "sb" else Capability.NONE
        )


class NoServer(Outage, frozen=True):
    key = "database.silent"
    layer = Layer.CENTRAL
    title = N_("No server of {names} responds")
    evidence = "{pods}"
    impact = N_("The network cannot be changed. Existing flows on the nodes keep working.")
    advice = N_("kubectl logs -n {namespace} {pod}{before} may show why.")
    pods: str
    namespace: str
    pod: str
    before: str

    @property
    def group(self) -> Hashable:
        return type(self), self.pods

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {"names": " or ".join(problem.subject.name for problem in group)}


class ServersEnded(NoServer, frozen=True):
    advice = N_(
        "kubectl logs -n {namespace} {pod}{before} may show why. If the files cannot be repaired, ko-tui "
        "--allow-write nb restore rebuilds both databases ({interrupts_cluster})."
    )


class NoLeader(Outage, frozen=True):
    key = "raft.no_leader"
    layer = Layer.QUORUM
    title = N_("{names} has no leader")
    many = N_("{names} have no leader")
    evidence = N_("{answering} of {size} members respond, {needed} are needed: {by_pod}")
    impact = N_(
        "No changes can be written: new pods get no network, and policies and Services stay as they are."
    )
    advice = N_(
        "An election can take several election timeouts ({timer:.0f} s each). If there is still no leader, "
        "check the members' logs and the network between them."
    )
    answering: int
    size: int
    needed: int
    roles: tuple[tuple[str, str], ...]  # of each pod
    timer: float
    look: str

    @property
    def group(self) -> Hashable:
        return type(self), self.answering, self.size

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        roles = _grouped(pair for problem in group for pair in problem.roles)
        by_pod = ", ".join(f"{pod} {'/'.join(names)}" for pod, names in roles.items())
        return super().merged_facts(group) | {"by_pod": by_pod}


class NoQuorum(NoLeader, frozen=True):
    key = "raft.no_quorum"
    title = N_("{names} has lost quorum")
    many = N_("{names} have lost quorum")
    advice = "{look}"


class QuorumEnded(NoQuorum, frozen=True):
    advice = N_(
        "{look} If they cannot be recovered: ko-tui --allow-write nb restore rebuilds both clusters from the "
        "most recent member or from a backup ({interrupts_cluster})."
    )


class TwoClusters(RaftProblem, frozen=True):
    key = "raft.two_clusters"
    severity = Severity.CRITICAL
    title = N_("{name} is split into {clusters} clusters")
    evidence = "{members}"
    impact = N_("Members return different data, depending on which one a client connects to.")
    advice = N_(
        "Copy /etc/ovn of every member. Then find out which cluster has the latest changes: ko-tui --snapshot FILE "
        "changes"
    )
    clusters: int
    members: str


class SplitBrain(RaftProblem, frozen=True):
    key = "raft.split_brain"
    severity = Severity.CRITICAL
    title = N_("{leaders} members of {name} report themselves as leader")
    evidence = "{members}"
    impact = N_("Changes may be lost, and members may differ permanently.")
    advice = N_("Back up each member's file first. Then check their logs and the network between them.")
    leaders: int
    members: str


class OldLeader(RaftProblem, frozen=True):
    key = "raft.old_leader"
    title = N_("A former leader of {name} has not stepped down")
    evidence = "{members}"
    impact = N_("Clients of that member wait.")
    advice = N_(
        "It should step down within one election timeout. If not, check the network between the members."
    )
    members: str


class Disagreement(RaftProblem, frozen=True):
    key = "raft.disagreement"
    title = N_("The members of {name} follow different leaders")
    evidence = "{members}"
    impact = N_("An election is in progress, or some members cannot reach the leader.")
    advice = N_("Refresh in a few seconds. If it persists, check the network between the members.")
    members: str


@RaftCluster.check
def check_servers(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that a server responds."""
    members = raft_members(model, raft.database)
    if not is_down(members):
        return
    pods = _grouped(
        (_SOCKET_PATH.sub("", member.problem or member.status.kind), member.pod) for member in members
    )
    seen = "; ".join(f"{', '.join(names)}: {problem}" for problem, names in pods.items())
    first = members[0].pod
    crashes = any(
        pod.name == first and pod.restarts and why_not_running(pod.raw) for pod in central_pods(model)
    )
    variant = ServersEnded if may_be_restored(members) else NoServer
    problem = variant(raft, seen, central_namespace(model), first, PREVIOUS_LOG if crashes else "")
    yield _with_member_log(model, problem, members)


def _with_member_log(model: Model, problem: Outage, members: Sequence[RaftMember]) -> Outage:
    """Add why a server has stopped, or else why the others do not connect."""
    daemon = problem.subject.daemon
    if silent := [member for member in silent_members(members) if not member.unreached]:
        return with_log(model, problem, daemon, "process", pod=silent[0].pod)
    if reached := [member for member in members if not member.unreached]:
        return with_log(model, problem, daemon, "process", "connection", pod=reached[0].pod)
    return problem


def _grouped(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    """Return the distinct values of each key."""
    groups: dict[str, list[str]] = {}
    for key, value in dict.fromkeys(pairs):
        groups.setdefault(key, []).append(value)
    return groups


@RaftCluster.check
def check_quorum(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that the servers that respond have a leader."""
    members = raft_members(model, raft.database)
    if not clustered(members) or accepts_writes(members):
        return
    size = max(len(member.status.servers) for member in members) or len(members)
    answering = len(joined(members))
    variant = NoLeader
    if answering < quorum(size):
        variant = QuorumEnded if may_be_restored(members) else NoQuorum
    timer = max(member.status.election_timer_ms for member in members) / 1000
    advice = _advice_for_quorum(model, silent_members(members), quorum(size) - answering)
    problem = variant(raft, answering, size, quorum(size), tuple(map(_pod_and_role, members)), timer, advice)
    yield _with_member_log(model, problem, members)


def _pod_and_role(member: RaftMember) -> tuple[str, str]:
    return member.pod, member.status.role or ("unknown" if member.unreached else tr("no reply"))


def _advice_for_quorum(model: Model, silent: Sequence[RaftMember], needed: int) -> str:
    """Return the next step for a database that needs ``needed`` more members."""
    if not silent:
        return ""
    if nodes := sorted({member.node for member in silent}.intersection(read_or((), unready_nodes, model))):
        enough = tr("one of them") if len(nodes) > 1 and needed == 1 else "that"
        return tr("Bring back {down}: {enough} restores quorum.", down=", ".join(nodes), enough=enough)
    if silent[0].unreached:
        return tr("Check why their pods are unreachable: kubectl get nodes.")
    return tr(
        "Check why they do not respond: kubectl logs -n {namespace} {pod}.",
        namespace=central_namespace(model),
        pod=silent[0].pod,
    )


@RaftCluster.check
def check_cluster_ids(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that all members belong to the same cluster."""
    members = raft_members(model, raft.database)
    cluster_ids = {member.pod: member.status.cluster_id for member in joined(members)}
    count = len(set(cluster_ids.values()) - {""})
    if count > 1:
        seen = ", ".join(
            tr("{pod} is in {cluster_id}", pod=pod, cluster_id=cluster_id[:8])
            for pod, cluster_id in cluster_ids.items()
        )
        yield TwoClusters(raft, count, seen)


@RaftCluster.check
def check_leaders(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that only one member reports itself as leader."""
    members = raft_members(model, raft.database)
    terms = {member.pod: member.status.term for member in clustered(members) if member.status.is_leader}
    if len(terms) < 2:
        return
    newest = max(terms.values())
    current = [pod for pod, term in terms.items() if term == newest]
    if len(current) > 1:
        seen = ", ".join(tr("{pod} (term {term})", pod=pod, term=newest) for pod in current)
        yield SplitBrain(raft, len(current), seen)
    else:
        del terms[current[0]]
        seen = ", ".join(
            tr("{pod} (term {term}, now {newest})", pod=pod, term=term, newest=newest)
            for pod, term in terms.items()
        )
        yield OldLeader(raft, seen)


@RaftCluster.check
def check_followers(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that all members follow the same leader."""
    members = raft_members(model, raft.database)
    followed = {member.pod: member.status.leader_nick for member in clustered(members)}
    if any(map(leads, members)) and len(set(followed.values()) - {""}) > 1:
        seen = ", ".join(
            tr("{pod} follows {leader_nick}", pod=pod, leader_nick=nick or "no leader")
            for pod, nick in followed.items()
        )
        yield Disagreement(raft, seen)
