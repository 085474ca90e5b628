"""Check each server of a database: that it responds, keeps up, and has an intact file."""

from collections.abc import Hashable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Layer, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import central_namespace, raft_members
from ko_tui.backend.network.control_plane.raft_state import (
    DISCONNECTED,
    FAILED,
    MEMBER,
    joined,
    leads,
    lost_servers,
    reported_leader,
    responds,
    silent_members,
)
from ko_tui.backend.network.control_plane.subject import MemberProblem, RaftCluster, RaftProblem
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.ovn.output.cluster_status import RaftServer, quorum
from ko_tui.texts.i18n import N_, tr

MAX_LOG_LAG = 1_000  # Raft entries
RAFT_PORTS: dict[DatabaseName, int] = {"nb": 6643, "sb": 6644}  # as Kube-OVN sets them up


class SilentMember(MemberProblem, frozen=True):
    key = "raft.stale_member"
    requires = Capability.RUNNING
    title = N_("{names} on {pod} does not respond")
    many = N_("{names} on {pod} do not respond")
    evidence = "{seen}"
    impact = "{reserve}"
    advice = "{step}"
    nick: str
    contact: str
    silent: str  # the pods that do not respond
    is_last_spare: bool
    step: str

    @property
    def nodes(self) -> Sequence[str]:
        return [self.node] if self.node else ()

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        facts = super().merged_facts(group)
        seen = "; ".join(problem.contact for problem in group)
        if self.silent:
            seen += tr("; not responding: {theirs}", theirs=self.silent)
        reserve = tr("Reduced redundancy; no impact yet.")
        if any(problem.is_last_spare for problem in group):
            reserve = tr("One more failure and {names} may lose quorum.", names=facts["names"])
        return facts | {"seen": seen, "reserve": reserve}


class SilentServer(SilentMember, frozen=True):
    """It is not certain which pod ran the server."""

    title = N_("A server of {names} does not respond: {nick}")

    @property
    def group(self) -> Hashable:
        return self


class CutOff(MemberProblem, frozen=True):
    key = "raft.cut_off"
    title = N_("{pod} is cut off from the other ovn-central pods")
    evidence = "{names}: {status}"
    impact = N_(
        "It serves stale data and does not count towards quorum: one more failure may stop all changes."
    )
    advice = N_("Check the network between node {node} and the others, TCP {ports}.")

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        ports = " and ".join(str(RAFT_PORTS[problem.subject.database]) for problem in group)
        return super().merged_facts(group) | {"ports": ports, "status": tr(DISCONNECTED)}


class LogLag(RaftProblem, frozen=True):
    key = "raft.log_lag"
    title = N_("A member of {name} is {lag} entries behind")
    evidence = N_("{pod} at {at}, the leader at {leader}")
    impact = N_("It serves stale data.")
    advice = N_("Check its disk and the network to the leader.")
    pod: str
    lag: int
    at: int
    leader: int


class BadStatus(RaftProblem, frozen=True):
    key = "raft.status"
    title = N_("A member of {name} has a problem")
    evidence = "{pod}: {status}"
    impact = N_("It is not participating in the cluster, or is about to leave it.")
    advice = N_("See its log; a failed member often has a full disk.")
    pod: str
    status: str

    @property
    def severity(self) -> Severity:
        return Severity.CRITICAL if self.status == FAILED else Severity.WARNING


class BadStorage(RaftProblem, frozen=True):
    key = "storage.inconsistent"
    layer = Layer.STORAGE
    severity = Severity.CRITICAL
    title = N_("{name} on {pod} has a storage problem")
    evidence = "{storage}"
    impact = N_("Its contents cannot be trusted, and it may refuse to start again.")
    advice = N_("Check the other members first: one of them may have an intact file.")
    pod: str
    storage: str
    nick: str


class ReplaceableStorage(BadStorage, frozen=True):
    advice = N_(
        "Back up from another member. Remove this one with ko-tui --allow-write {database} kick {nick}. Then "
        "move its .db and .hdr files out of /etc/ovn, and delete its pod ({interrupts_central})."
    )


class NoIntactStorage(BadStorage, frozen=True):
    advice = N_(
        "With an 'inconsistent data' error, rebuild the databases ({interrupts_cluster}): ko-tui --allow-write nb "
        "restore"
    )


@RaftCluster.check
def check_listed_servers(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that each server which the leader lists responds."""
    members = raft_members(model, raft.database)
    leader = reported_leader(members)
    if leader is None:
        return
    lost = lost_servers(leader.status, members)
    silent = silent_members(members)
    responding = len(members) - len(silent)
    size = len(leader.status.servers)
    variant = SilentMember if len(lost) == len(silent) == 1 else SilentServer
    for server in lost:
        problem = variant(
            raft,
            pod=silent[0].pod if silent else "",
            node=silent[0].node if silent else "",
            nick=server.nick,
            contact=_last_contact(server, responding, size),
            silent=", ".join(map(_pod_with_problem, silent)),
            is_last_spare=responding <= quorum(size),
            step=_advice_for_server(model, raft, server, silent),
        )
        is_reached = variant is SilentMember and not silent[0].unreached
        yield with_log(model, problem, raft.daemon, "process", pod=problem.pod) if is_reached else problem


def _advice_for_server(
    model: Model, raft: RaftCluster, server: RaftServer, silent: Sequence[RaftMember]
) -> str:
    if not silent:
        return tr(
            "If its node or file is permanently lost, remove it ({interrupts_member}): ko-tui "
            "--allow-write {database} kick {nick}",
            database=raft.database,
            nick=server.nick,
        )
    return silent[0].unreached or tr(
        "kubectl logs -n {namespace} {pod} may show why. Also read the logs in /var/log/ovn on its node.",
        namespace=central_namespace(model),
        pod=silent[0].pod,
    )


def _last_contact(server: RaftServer, responding: int, size: int) -> str:
    silence_ms = server.last_message_ms
    return tr(
        "{address}{heard}; {answering} of {size} respond",
        address=server.address,
        heard="" if silence_ms is None else tr(", last heard {ago} s ago", ago=silence_ms // 1000),
        answering=responding,
        size=size,
    )


def _pod_with_problem(member: RaftMember) -> str:
    problem = f": {member.problem}" if member.problem else ""
    return tr("{pod} on {node}{note}", pod=member.pod, node=member.node, note=problem)


@RaftCluster.check
def check_states(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that each member takes part in its cluster, and has nearly all entries of the leader."""
    members = raft_members(model, raft.database)
    leader = reported_leader(members)
    for member in joined(members):
        status = member.status
        if status.status not in ("", MEMBER, DISCONNECTED):
            yield with_log(
                model, BadStatus(raft, member.pod, status.status), raft.daemon, "process", pod=member.pod
            )
        elif status.status == DISCONNECTED and any(map(leads, members)):
            yield with_log(
                model, CutOff(raft, member.pod, member.node), raft.daemon, "connection", pod=member.pod
            )
        if leader and (lag := leader.status.log_next - status.log_next) > MAX_LOG_LAG:
            yield LogLag(raft, member.pod, lag, status.log_next, leader.status.log_next)


@RaftCluster.check
def check_storage(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that no server reports an error of its file."""
    members = raft_members(model, raft.database)
    variant = BadStorage
    if any(member.storage == "ok" for member in members):
        variant = ReplaceableStorage
    elif all(member.ended or member.storage for member in members):
        variant = NoIntactStorage
    for member in filter(responds, members):
        if member.storage not in ("", "ok"):
            yield variant(raft, member.pod, member.storage, member.status.nick)
