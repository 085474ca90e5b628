"""Findings on ovn-central: Raft clusters, ovn-northd, leader labels and Services, unfinished restores."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.operations.members import RaftMember
from ko_tui.backend.status.model import Health
from ko_tui.i18n import join, tr
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, quorum
from ko_tui.util.regex import regex

CUT_OFF = (tr("failed"), tr("disconnected from the cluster (election timeout)"))
"""``Status:`` of a server that can do nothing with the rest of its cluster, whatever its role."""
LOG_LAG_MANY = 1_000  # raft entries
RAFT_PORT: dict[DatabaseName, int] = {"nb": 6643, "sb": 6644}  # between the members, as Kube-OVN sets them up
_PLACE = regex(r': cannot connect to "[^"]*"')  # it differs between the databases, and says no more


def restore(health: Health) -> Iterator[Finding]:
    state = health.restore
    if state is None:
        return
    facts = {
        "step": state.step,
        "began": state.began,
        "progress": state.progress,
        "way": state.way,
        "pods": ", ".join(state.pods),
    }
    if state.state == "stopped":
        stopped = state.central_stopped or not central_asked_for(health)
        without = "no_databases" if state.central_stopped else ""
        yield make_finding("restore.stopped", "central_stopped" if stopped else "", without, **facts)
    else:
        yield make_finding("restore.under_way", state.state, **facts)


def stopped(health: Health) -> Iterator[Finding]:
    if not central_asked_for(health):
        restoring = "restoring" if health.restore is not None else ""
        yield make_finding("central.stopped", restoring, namespace=health.central_namespace)


def check_raft(health: Health) -> Iterator[Finding]:
    yield from _silent(health)
    yield from _no_leader(health)
    yield from _stale_members(health)
    for database, members in health.members.items():
        clustered = [m for m in members if m.status.kind == "clustered"]
        if clustered:
            yield from _leadership(database, clustered)
            yield from _membership(database, clustered, members)
        yield from _storage(database, members)
    yield from _cut_off(health)


def northd(health: Health) -> Iterator[Finding]:
    led = bool(health.northd) and has_leader(health, "nb") and has_leader(health, "sb")  # else that is told
    states = ", ".join(f"{n.pod} {n.state or n.problem or 'silent'}" for n in health.northd)
    active = [n for n in health.northd if n.state == "active"]
    paused = [n for n in health.northd if n.state == "paused"]
    silent = [n for n in health.northd if not n.state and not n.unreached]
    if active and silent:
        yield make_finding(
            "northd.silent",
            count=len(silent),
            all=len(health.northd),
            silent="; ".join(
                tr("{pod} on {node}: {problem}", pod=n.pod, node=n.node, problem=n.problem or "silent")
                for n in silent
            ),
            namespace=health.central_namespace,
            pod=silent[0].pod,
        )
    if paused:
        yield make_finding(
            "northd.paused",
            "standby" if active else "",
            states=states,
            namespace=health.central_namespace,
            pod=paused[0].pod,
        )
    elif len(active) > 1:
        yield make_finding("northd.many", active=len(active), states=states)
    elif not active and led and not any(n.unreached for n in health.northd):  # it may be among those
        yield make_finding("northd.none", states=states)


def labels(health: Health) -> Iterator[Finding]:
    """Find leader labels on dead pods or followers; one finding a dead pod."""
    if all_silent(health):
        return
    dead: dict[str, list[str]] = {}
    for label, carriers in health.labels.items():
        for pod, ready in carriers:
            if not ready:
                dead.setdefault(pod, []).append(label)
    for pod, carried in dead.items():
        alone = [label.removesuffix("-leader") for label in carried if _leads_nowhere(health, label)]
        yield make_finding(
            "label.dead_pod",
            ("", "service", "services")[min(len(alone), 2)],
            count=len(carried),
            pod=pod,
            labels=", ".join(carried),
            services=", ".join(alone),
            namespace=health.central_namespace,
            removed=join(" ", [f"{label}-" for label in carried]),
        )
    for label, carriers in health.labels.items():
        database = label.removeprefix("ovn-").removesuffix("-leader")
        leading = {m.pod for m in health.members.get(database, []) if m.status.is_leader}  # type: ignore[call-overload]
        marked = {pod for pod, ready in carriers if ready}
        if leading and marked and not marked & leading:
            yield make_finding(
                "label.stale",
                label=label,
                marked=", ".join(sorted(marked)),
                leading=", ".join(sorted(leading)),
            )


def endpoints(health: Health) -> Iterator[Finding]:
    """Find leader Services without exactly one endpoint; those without any are one finding."""
    if not central_asked_for(health) or all_silent(health):
        return  # that alone says it
    nowhere: list[str] = []
    for each in health.endpoints:
        members = health.members.get(each.service.removeprefix("ovn-"), [])  # type: ignore[call-overload]
        if any(m.status.kind == "clustered" for m in members) and not any(map(leads, members)):
            continue  # nobody leads, so nobody can be behind it
        if each.service == "ovn-northd" and health.northd and all(n.state != "active" for n in health.northd):
            continue
        label = f"{each.service}-leader"
        if not each.addresses and health.labels.get(label) and _leads_nowhere(health, label):
            continue  # the label on a dead pod says it
        if not each.addresses:
            nowhere.append(each.service)
        elif len(each.addresses) > 1:
            yield _endpoints(health, [each.service], len(each.addresses), ", ".join(each.addresses))
    if nowhere:
        labels = ", ".join(f"{service}-leader" for service in nowhere)
        yield _endpoints(health, nowhere, 0, labels, "none", "several" if len(nowhere) > 1 else "")


def _endpoints(health: Health, services: list[str], addresses: int, evidence: str, *cases: str) -> Finding:
    return make_finding(
        "endpoint.count",
        *cases,
        services=", ".join(services),
        addresses=addresses,
        evidence=evidence,
        namespace=health.central_namespace,
        columns=join(" ", [f"-L {service}-leader" for service in services]),
    )


def _no_leader(health: Health) -> Iterator[Finding]:
    """Find databases without a leader; both in one finding when they lost it for the same reason."""
    lost: dict[tuple[int, int], list[DatabaseName]] = {}
    for database, members in health.members.items():
        clustered = [m for m in members if m.status.kind == "clustered"]
        if clustered and not has_leader(health, database):
            size = max(len(m.status.servers) for m in clustered)
            lost.setdefault((len(clustered), size), []).append(database)
    for (answering, size), databases in lost.items():
        members = [member for database in databases for member in health.members[database]]
        roles: dict[str, dict[str, None]] = {}
        for member in members:
            role = member.status.role or ("unknown" if member.unreached else tr("no reply"))
            roles.setdefault(member.pod, {})[role] = None
        restorable = all(may_be_restored(health.members[database]) for database in databases)
        yield make_finding(
            "raft.no_leader" if answering >= quorum(size) else "raft.no_quorum",
            "lost" if restorable else "",
            count=len(databases),
            names=_names(databases),
            answering=answering,
            size=size,
            needed=quorum(size),
            by_pod=", ".join(f"{pod} {'/'.join(each)}" for pod, each in roles.items()),
            timer=max(m.status.election_timer_ms for m in members) / 1000,
            look=_how_to_find_the_silent(health, members, quorum(size) - answering),
        )


def _how_to_find_the_silent(health: Health, members: Sequence[RaftMember], missing: int) -> str:
    """Return the next step for a database that needs ``missing`` more members."""
    silent = [m for m in members if m.status.kind != "clustered"]
    if down := sorted({m.node for m in silent} & health.not_ready.keys()):
        enough = tr("one of them") if len(down) > 1 and missing == 1 else "that"
        return tr("Bring back {down}: {enough} restores quorum.", down=", ".join(down), enough=enough)
    if not silent:
        return ""
    if silent[0].unreached:
        return tr("See why no command reaches their pods: kubectl get nodes.")
    return tr(
        "See why they do not respond: kubectl logs -n {namespace} {pod}.",
        namespace=health.central_namespace,
        pod=silent[0].pod,
    )


def _stale_members(health: Health) -> Iterator[Finding]:
    by_pod: dict[str, list[_Missed]] = {}
    for missed in _missed(health):
        if not missed.others and len(missed.waiting) == 1:
            by_pod.setdefault(missed.waiting[0].pod, []).append(missed)
        else:  # the pod of that server is not known for certain
            yield _stale(health, [missed], "server", "" if missed.waiting else "lost")
    for missed_there in by_pod.values():
        member = missed_there[0].waiting[0]
        if member.node not in health.not_ready:  # else that is told of the node
            yield _stale(health, missed_there, "unreached" if member.unreached else "")


def missed_members(health: Health) -> Iterator[RaftMember]:
    """Yield the members that do not respond, and that the leader of their database misses too."""
    for missed in _missed(health):
        yield from missed.waiting


def lost_with_nodes(health: Health) -> str:
    """Return what nodes that are not ready mean for the databases; "" when no member is missing there."""
    gone = [m for m in _missed(health) if any(w.node in health.not_ready for w in m.waiting)]
    return _reserve(gone) if gone else ""


def leads(member: RaftMember) -> bool:
    """Does it lead, and is it in touch with its cluster?"""
    return member.status.is_leader and member.status.status not in CUT_OFF


def has_leader(health: Health, database: DatabaseName) -> bool:
    """Return whether a database accepts writes; True when that is not known."""
    members = health.members.get(database, [])
    return not members or is_unknown(members) or _seems_led(members)


def is_unknown(members: Sequence[RaftMember]) -> bool:
    """Return whether those that answer do not tell if a database works: a majority may be among the others."""
    return sum(bool(m.unreached) for m in members) >= quorum(len(members)) and not _seems_led(members)


def _seems_led(members: Sequence[RaftMember]) -> bool:
    if any(leads(m) or m.status.kind == "standalone" for m in members):
        return True
    return any(m.unreached for m in members) and _follows_another(members)


def in_touch(leader: RaftStatus, server: RaftServer) -> bool:
    """Does the leader hear a server within the time after which it would be given up?"""
    heard = server.last_message_ms
    return leader.connected(server.nick) and (heard is None or heard <= max(leader.election_timer_ms, 1000))


def _follows_another(members: Sequence[RaftMember]) -> bool:
    """Does one that answers follow a leader that is none of those that answer?"""
    answering = {m.status.nick for m in members if m.status.kind == "clustered"}
    return any(
        m.status.role == "follower"
        and m.status.status == "cluster member"
        and m.status.leader_nick not in ("", *answering)
        for m in members
    )


class _Missed(Struct, frozen=True):
    """A server that the leader of ``database`` misses, and the pods that may be its own: those that are silent."""

    database: DatabaseName
    server: RaftServer
    others: int  # that are missed too
    waiting: tuple[RaftMember, ...]
    answering: int
    size: int

    @property
    def seen(self) -> str:
        ago = self.server.last_message_ms
        heard = tr(", last heard {ago} s ago", ago=ago // 1000) if ago is not None else ""
        return tr(
            "{address}{heard}; {answering} of {size} answer",
            address=self.server.address,
            heard=heard,
            answering=self.answering,
            size=self.size,
        )


def _missed(health: Health) -> Iterator[_Missed]:
    for database, members in health.members.items():
        clustered = [m for m in members if m.status.kind == "clustered"]
        leader = next((m.status for m in clustered if m.status.is_leader), None)
        if leader is None:
            continue
        known = {m.status.nick for m in clustered}
        waiting = tuple(m for m in members if m.status.kind != "clustered")
        silent = [server for server in leader.peers if server.nick not in known]
        if any(m.unreached for m in waiting):  # they may be well, by the leader's word
            silent = [server for server in silent if not in_touch(leader, server)]
        for server in silent:
            yield _Missed(database, server, len(silent) - 1, waiting, len(clustered), len(leader.servers))


def _stale(health: Health, missed: list[_Missed], *cases: str) -> Finding:
    first = missed[0]
    waiting = missed[0].waiting
    theirs = ", ".join(
        tr("{pod} on {node}{note}", pod=m.pod, node=m.node, note=f": {m.problem}" if m.problem else "")
        for m in waiting
    )
    return make_finding(
        "raft.stale_member",
        *cases,
        count=len(missed),
        names=_names([each.database for each in missed]),
        nick=first.server.nick,
        database=first.database,
        seen="; ".join(each.seen for each in missed)
        + (tr("; silent: {theirs}", theirs=theirs) if theirs else ""),
        reserve=_reserve(missed),
        namespace=health.central_namespace,
        pod=waiting[0].pod if waiting else "",
        unreached=waiting[0].unreached if waiting else "",
    )


def _reserve(missed: list[_Missed]) -> str:
    if any(each.answering <= quorum(each.size) for each in missed):
        names = _names([each.database for each in missed])
        return tr("One more failure and {names} may lose quorum.", names=names)
    return tr("Reduced redundancy; no impact yet.")


def _names(databases: Sequence[DatabaseName]) -> str:
    return " and ".join(dict.fromkeys(SCHEMA[database] for database in databases))


def may_be_restored(members: Sequence[RaftMember]) -> bool:
    """Return whether each member has answered or its server has ended, and too few are left for a quorum.

    Only then a finding may advise ``nb restore``, which replaces both databases.
    """
    alive = [m for m in members if m.status.kind in ("clustered", "standalone")]
    return len(alive) < quorum(len(members)) and all(m.ended for m in members if m not in alive)


def all_silent(health: Health) -> bool:
    """Return whether no server of any database responds; other findings on ovn-central then follow from it."""
    return bool(health.members) and all(map(is_silent, health.members.values()))


def is_silent(members: Sequence[RaftMember]) -> bool:
    """Return whether no server of a database answers, and those that could not be asked are too few for a majority."""
    answered = any(m.status.kind in ("clustered", "standalone") for m in members)
    return bool(members) and not answered and not is_unknown(members)


def _silent(health: Health) -> Iterator[Finding]:
    """Find databases of which no server responds; both in one finding."""
    down = {database: members for database, members in health.members.items() if is_silent(members)}
    if not down:
        return
    pods: dict[str, dict[str, None]] = {}
    for members in down.values():
        for member in members:
            why = _PLACE.sub("", member.problem or member.status.kind)
            pods.setdefault(why, {})[member.pod] = None
    first = next(iter(down.values()))[0]
    yield make_finding(
        "database.silent",
        "lost" if all(map(may_be_restored, down.values())) else "",
        names=" or ".join(SCHEMA[database] for database in down),
        pods="; ".join(f"{', '.join(names)}: {why}" for why, names in pods.items()),
        namespace=health.central_namespace,
        pod=first.pod,
        before=join(" ", ["", "--previous"]) if "restart" in first.problem else "",
    )


def _leadership(database: DatabaseName, clustered: list[RaftMember]) -> Iterator[Finding]:
    name = SCHEMA[database]
    leaders = [m for m in clustered if m.status.is_leader]
    clusters = {m.status.cluster_id for m in clustered if m.status.cluster_id}
    if len(clusters) > 1:
        members = ", ".join(
            tr("{pod} is in {cluster_id}", pod=m.pod, cluster_id=m.status.cluster_id[:8]) for m in clustered
        )
        yield make_finding("raft.two_clusters", name=name, clusters=len(clusters), members=members)
    newest = max((m.status.term for m in leaders), default=0)
    same_term = [m for m in leaders if m.status.term == newest]
    if len(same_term) > 1:
        members = ", ".join(tr("{pod} (term {term})", pod=m.pod, term=m.status.term) for m in same_term)
        yield make_finding("raft.split_brain", name=name, leaders=len(same_term), members=members)
    elif len(leaders) > 1:
        old = [m for m in leaders if m.status.term < newest]
        members = ", ".join(
            tr("{pod} (term {term}, now {newest})", pod=m.pod, term=m.status.term, newest=newest) for m in old
        )
        yield make_finding("raft.old_leader", name=name, members=members)
    followed = {m.status.leader_nick for m in clustered if m.status.leader_nick}
    if any(map(leads, clustered)) and len(followed) > 1:
        members = ", ".join(
            tr("{pod} follows {leader_nick}", pod=m.pod, leader_nick=m.status.leader_nick or "no leader")
            for m in clustered
        )
        yield make_finding("raft.disagreement", name=name, members=members)


def _membership(
    database: DatabaseName, clustered: list[RaftMember], members: list[RaftMember]
) -> Iterator[Finding]:
    name = SCHEMA[database]
    leader = next((m for m in clustered if m.status.is_leader), None)
    if leader is not None:
        listed = {s.nick for s in leader.status.servers}
        for member in clustered:
            nick = member.status.nick
            # One that joins has no cluster yet; another cluster is a finding of its own.
            if nick not in listed and member.status.cluster_id == leader.status.cluster_id:
                yield make_finding(
                    "raft.not_a_member", name=name, pod=member.pod, nick=nick, leader=leader.pod
                )
        for member in members:
            if member.status.kind == "unknown cluster":
                yield make_finding("raft.removed", name=name, pod=member.pod, node=member.node)
        for member in clustered:
            at = member.status.log_next
            newest = leader.status.log_next
            if newest - at > LOG_LAG_MANY:
                yield make_finding(
                    "raft.log_lag", name=name, lag=newest - at, pod=member.pod, at=at, leader=newest
                )
    for member in clustered:
        status = member.status.status
        if status not in ("", "cluster member", CUT_OFF[1]):
            severe = "failed" if status == "failed" else ""
            yield make_finding("raft.status", severe, name=name, pod=member.pod, status=status)


def _cut_off(health: Health) -> Iterator[Finding]:
    """Find members that lost their cluster while others have a leader; one finding a pod."""
    lost: dict[tuple[str, str], list[DatabaseName]] = {}
    for database, members in health.members.items():
        if any(map(leads, members)):  # else that nobody leads says it
            for member in members:
                if member.status.status == CUT_OFF[1]:
                    lost.setdefault((member.pod, member.node), []).append(database)
    for (pod, node), databases in lost.items():
        ports = " and ".join(str(RAFT_PORT[database]) for database in databases)
        yield make_finding(
            "raft.cut_off", pod=pod, node=node, names=_names(databases), status=CUT_OFF[1], ports=ports
        )


def _storage(database: DatabaseName, members: list[RaftMember]) -> Iterator[Finding]:
    replaceable = "replaceable" if any(m.storage == "ok" for m in members) else ""
    lost = "lost" if all(m.ended or m.storage for m in members) else ""
    for member in members:
        if member.storage not in ("", "ok") and member.status.kind in ("clustered", "standalone"):
            yield make_finding(
                "storage.inconsistent",
                replaceable or lost,
                name=SCHEMA[database],
                pod=member.pod,
                storage=member.storage,
                database=database,
                nick=member.status.nick,
            )


def central_asked_for(health: Health) -> bool:
    """Return False when the Deployment ovn-central has 0 replicas; True when that is not known."""
    return all(c.wanted > 0 for c in health.components if c.name == CENTRAL)


def _leads_nowhere(health: Health, label: str) -> bool:
    """Return whether no ready pod has the label."""
    return not any(ready for _, ready in health.labels.get(label, ()))
