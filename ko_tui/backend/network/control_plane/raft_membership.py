"""Check who belongs to a Raft cluster: servers that do not get in or were removed, and NODE_IPS."""

from collections.abc import Hashable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Layer, Problem
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.central import known_members, raft_members
from ko_tui.backend.network.control_plane.raft_state import joined, leads, reported_leader
from ko_tui.backend.network.control_plane.subject import Central, MemberProblem, RaftCluster, RaftProblem
from ko_tui.backend.network.control_plane.workloads import all_components
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.ovn.addresses import parse_networks
from ko_tui.ovn.output.cluster_status import RaftStatus
from ko_tui.texts.i18n import N_, join, tr

_JOINING_ADVICE = {
    "": N_(
        "If it persists, see the logs of ovsdb-server in /var/log/ovn on {node} and on the leader's node."
    ),
    "no_leader": N_("Only a leader can add it. Restore the quorum of the members first."),
    "no_member": N_(
        "None of the addresses that it is trying is a member. Correct NODE_IPS of ovn-central, then restart the"
        " pod ({interrupts_central})."
    ),
    "unreachable": N_(
        "It is connected to none of them. Check TCP 6643 and 6644 from {node}, and that all use the same TLS setting."
    ),
    "other_cluster": N_(
        "That ID comes from an old file. On {node}, move the .hdr and .db files of these databases out of "
        "ovn-central's /etc/ovn, then delete the pod ({interrupts_central}). Keep the files until you have "
        "checked the members' data."
    ),
}


class Joining(MemberProblem, frozen=True):
    key = "raft.joining"
    title = N_("{pod} has not joined the cluster of {names}")
    evidence = N_("it is trying {tried}; {others}")
    impact = N_("It serves no data, and does not count towards quorum.")
    advice = "{step}"
    reason: str
    tried: str
    others: str
    step: str

    @property
    def group(self) -> Hashable:
        return type(self), self.pod, self.reason


class JoiningOtherCluster(Joining, frozen=True):
    evidence = N_("its cluster ID is {own}, but the members have {theirs}; it is trying {tried}; {others}")
    own: str
    theirs: str


class NotListed(RaftProblem, frozen=True):
    key = "raft.not_a_member"
    title = N_("A removed server of {name} is still running")
    evidence = N_("{pod} is {nick}, which {leader} does not list")
    impact = N_("It serves stale data until it is stopped, and does not count towards quorum.")
    advice = N_(
        "Move its database file and its .hdr file out of /etc/ovn in {pod}, and delete the pod "
        "({interrupts_central}). It then joins as a new member."
    )
    pod: str
    nick: str
    leader: str


class Removed(RaftProblem, frozen=True):
    key = "raft.removed"
    title = N_("A server of {name} was removed, and its pod runs without a database")
    evidence = N_("{pod} on {node}")
    impact = N_("It serves no clients and does not count towards quorum.")
    advice = N_(
        "Move its database file and its .hdr file out of /etc/ovn in {pod}, and delete the pod "
        "({interrupts_central}). It then joins as a new member."
    )
    pod: str
    node: str


class ExtraMember(Problem, frozen=True):
    key = "raft.node_ips"
    layer = Layer.RAFT
    title = N_("A member of {names} is not in NODE_IPS: {hosts}")
    evidence = "{others}"
    impact = N_("It counts towards quorum, but ovn-central does not start on an address outside NODE_IPS.")
    advice = N_(
        "Add the address to NODE_IPS of ovn-central. If its node is gone, see the state of that server: ko-tui "
        "{database} status"
    )
    database: DatabaseName
    hosts: str
    others: str

    @property
    def group(self) -> Hashable:
        return type(self), self.hosts

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {"names": " and ".join(SCHEMA[problem.database] for problem in group)}


class MissingMember(ExtraMember, frozen=True):
    title = N_("An address in NODE_IPS has no member of {names}: {hosts}")
    impact = N_("The databases have less redundancy than configured.")
    advice = N_(
        "Check the replicas of ovn-central, and that the node has this address and the label "
        "kube-ovn/role=master. Otherwise correct NODE_IPS."
    )


@RaftCluster.check
def check_joining(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that each server has joined its cluster."""
    members = raft_members(model, raft.database)
    leader = _leader(members)
    for member in members:
        status = member.status
        if not status.is_joining:
            continue
        reason = _why_not_joined(status, leader)
        step = tr(_JOINING_ADVICE[reason], node=member.node)
        fields = (
            raft,
            member.pod,
            member.node,
            reason,
            ", ".join(status.hosts_for_joining) or tr("unknown addresses"),
            _membership(model, leader),
            step,
        )
        if leader and reason == "other_cluster":
            yield JoiningOtherCluster(*fields, status.cluster_id[:8], leader.cluster_id[:8])
        else:
            yield with_log(model, Joining(*fields), raft.daemon, "connection", pod=member.pod)


def _leader(members: Sequence[RaftMember]) -> RaftStatus | None:
    return next((member.status for member in members if leads(member)), None)


def _why_not_joined(status: RaftStatus, leader: RaftStatus | None) -> str:
    """Return a key of _JOINING_ADVICE; "" if the statuses show no reason."""
    if leader is None:
        return "no_leader"
    if status.cluster_id not in ("", leader.cluster_id):
        return "other_cluster"
    if set(status.hosts_for_joining).isdisjoint(leader.hosts):
        return "no_member"
    return "" if status.has_connection else "unreachable"


def _membership(model: Model, leader: RaftStatus | None) -> str:
    parts = [tr("the members are {hosts}", hosts=", ".join(leader.hosts))] if leader else [tr("no leader")]
    if node_ips := read_or((), _node_ips, model):
        parts.append(tr("NODE_IPS has {hosts}", hosts=", ".join(node_ips)))
    return join("; ", parts)


def _node_ips(model: Model) -> Sequence[str]:
    return [address for component in all_components(model) for address in component.node_ips]


@RaftCluster.check
def check_removed(model: Model, raft: RaftCluster) -> Iterator[Problem]:
    """Check that no pod runs a server that was removed from the cluster."""
    members = raft_members(model, raft.database)
    leader = reported_leader(members)
    if leader is None:
        return
    listed = {server.nick for server in leader.status.servers}
    for member in joined(members):
        nick = member.status.nick
        # A different cluster ID is a finding of its own.
        if nick not in listed and member.status.cluster_id == leader.status.cluster_id:
            yield NotListed(raft, member.pod, nick, leader.pod)
    for member in members:
        if member.status.kind == "unknown cluster":
            yield Removed(raft, member.pod, member.node)


@Central.check
def check_node_ips(model: Model, central: Central) -> Iterator[Problem]:
    """Check that the members are those in NODE_IPS. While a server has a fault, it may well be missing."""
    wanted = _node_ips(model)
    for database, members in known_members(model).items():
        leader = _leader(members)
        if leader is None or not wanted or not all(map(parse_networks, (*wanted, *leader.hosts))):
            continue
        if extra := _without(leader.hosts, wanted):
            yield ExtraMember(central, database, extra, _membership(model, leader))
        elif (missing := _without(wanted, leader.hosts)) and all(member.is_healthy for member in members):
            yield MissingMember(central, database, missing, _membership(model, leader))


def _without(addresses: Sequence[str], others: Sequence[str]) -> str:
    """Return the addresses that are not among the others, however an IPv6 address is spelled."""
    networks = list(map(parse_networks, others))
    return ", ".join(address for address in addresses if parse_networks(address) not in networks)
