"""Rules for who belongs to a Raft cluster: servers that do not get in, and members that differ from NODE_IPS."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.operations.members import RaftMember
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.raft_state import leads
from ko_tui.i18n import join, tr
from ko_tui.ovn.addresses import parse_networks
from ko_tui.ovn.output.cluster_status import RaftStatus


def check_joining(health: Health) -> Iterator[Finding]:
    """Yield a finding for each pod and reason for which its servers have not joined their clusters."""
    groups: dict[tuple[str, str], dict[DatabaseName, RaftMember]] = {}
    for database, members in health.members.items():
        for member in members:
            if member.status.is_joining:
                reason = _why_not_joined(member.status, _leader(members))
                groups.setdefault((member.pod, reason), {})[database] = member
    for (pod, reason), by_database in groups.items():
        database, member = next(iter(by_database.items()))
        leader = _leader(health.members[database])
        yield make_finding(
            "raft.joining",
            reason,
            about=pod,
            pod=pod,
            node=member.node,
            names=" and ".join(SCHEMA[name] for name in by_database),
            reason=reason,
            tried=", ".join(member.status.hosts_for_joining),
            others=_membership(health, leader),
            own=member.status.cluster_id[:8],
            theirs=leader.cluster_id[:8] if leader else "",
            database=database,
        )


def _leader(members: Sequence[RaftMember]) -> RaftStatus | None:
    return next((member.status for member in members if leads(member)), None)


def _why_not_joined(status: RaftStatus, leader: RaftStatus | None) -> str:
    """Return the case of the finding; "" if the statuses show no reason."""
    if leader is None:
        return "no_leader"
    if status.cluster_id not in ("", leader.cluster_id):
        return "other_cluster"
    if set(status.hosts_for_joining).isdisjoint(leader.hosts):
        return "no_member"
    return "" if status.has_connection else "unreachable"


def _membership(health: Health, leader: RaftStatus | None) -> str:
    parts = [tr("the members are {hosts}", hosts=", ".join(leader.hosts))] if leader else [tr("no leader")]
    if node_ips := _node_ips(health):
        parts.append(tr("NODE_IPS has {hosts}", hosts=", ".join(node_ips)))
    return join("; ", parts)


def _node_ips(health: Health) -> Sequence[str]:
    return [address for component in health.components for address in component.node_ips]


def check_node_ips(health: Health) -> Iterator[Finding]:
    """Yield a finding if the members differ from NODE_IPS. While a server has a fault, it may well be missing."""
    wanted = _node_ips(health)
    groups: dict[tuple[str, str], list[DatabaseName]] = {}
    for database, members in health.members.items():
        leader = _leader(members)
        if leader is None or not wanted or not all(map(parse_networks, (*wanted, *leader.hosts))):
            continue
        if extra := _without(leader.hosts, wanted):
            groups.setdefault(("", extra), []).append(database)
        elif (missing := _without(wanted, leader.hosts)) and all(member.is_healthy for member in members):
            groups.setdefault(("missing", missing), []).append(database)
    for (case, hosts), databases in groups.items():
        yield make_finding(
            "raft.node_ips",
            case,
            names=" and ".join(SCHEMA[database] for database in databases),
            hosts=hosts,
            others=_membership(health, _leader(health.members[databases[0]])),
            database=databases[0],
        )


def _without(addresses: Sequence[str], others: Sequence[str]) -> str:
    """Return the addresses that are not among the others, however an IPv6 address is spelled."""
    networks = list(map(parse_networks, others))
    return ", ".join(address for address in addresses if parse_networks(address) not in networks)
