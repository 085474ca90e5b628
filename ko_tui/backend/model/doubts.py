"""Why the rows that were read from OVN may not be current. No answer that rests on them is a yes."""

from collections.abc import Iterable, Iterator
from functools import partial

from ko_tui.backend.access.cluster.connection import ROWS_AGE, Cluster
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.source import ALTERED_MATCH
from ko_tui.backend.model.crashes import Crashed
from ko_tui.backend.model.facts.northd import NORTHD_STATUS
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import IncompleteInventory
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.errors import ClusterError, KoError
from ko_tui.ovn.output.northd_status import parse_northd
from ko_tui.texts.i18n import N_, tr

DOUBT_AGE = 60.0  # seconds after which a copy in doubt is read again
_NO_NORTHD = N_("No ovn-northd is active, so the SB database may lack recent changes.")


class StaleData(Fault, frozen=True):
    key = "database.stale"
    severity = Severity.UNKNOWN
    title = N_("OVN data may be stale")


class StaleDatabase(StaleData, frozen=True):
    """The ``title`` is the reason, as a snapshot stores it."""

    advice = N_("Check ovn-central: ko-tui status")
    title: str


class AlteredMatch(StaleDatabase, frozen=True):
    advice = N_("Use the snapshot that is not redacted.")


class DoubtfulFile(Fault, frozen=True):
    """A warning about the file that an answer comes from."""

    key_titles = (
        ("file.truncated", N_("incomplete file")),
        ("file.maybe_uncommitted", N_("may be uncommitted")),
        (ALTERED_MATCH, N_("match not recorded")),
    )
    key: str
    title: str


def doubts(cluster: Cluster) -> list[Finding]:
    """Return a finding for each doubt about the databases that were read, or saved. Without one, no command runs."""
    reasons = [*_stale_reasons(cluster, "nb"), *_stale_reasons(cluster, "sb")]
    reasons += getattr(cluster.source, "saved_doubts", ())
    altered = (AlteredMatch(each.text) for each in cluster.source.info.warnings if each.key == ALTERED_MATCH)
    stale = map(StaleDatabase, filter(None, dict.fromkeys(reasons)))
    return [Finding.of(fault) for fault in (*altered, *stale)]


def may_differ_from_nodes(cluster: Cluster) -> bool:
    """Return whether the nodes may follow other rows than were read. Without ovn-northd, they follow the same."""
    return any(doubt.title != tr(_NO_NORTHD) for doubt in doubts(cluster))


def doubts_among(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings that put a whole result in doubt: stale data, missing endpoints, or a crashed check."""
    return [each for each in findings if each.fault.is_like(StaleData, IncompleteInventory, Crashed)]


def _stale_reasons(cluster: Cluster, name: DatabaseName) -> Iterator[str]:
    leader = cluster.known_leader(name)
    replica = cluster.known_replica(name)
    try:
        if leader and not leader.certain and not (current := cluster.leader(name)).certain:
            yield current.why
        elif replica and replica.value.doubt and not replica.value.delay:  # a screen shows a delay as an age
            yield cluster.replica(name, max_age=DOUBT_AGE).value.doubt
    except KoError as error:
        yield UnreadError.of(error, SCHEMA[name]).reason
    needs_northd = name == "sb" and (leader or replica) and cluster.has_node_outputs
    if (
        needs_northd
        and cluster.cache.get(_lacks_northd, partial(_lacks_northd, cluster), max_age=ROWS_AGE).value
    ):
        yield tr(_NO_NORTHD)


def _lacks_northd(cluster: Cluster) -> bool:
    """Return whether no ovn-northd is active. They are queried only if Kube-OVN has labelled none as active."""
    with noting_missed(ClusterError):  # the one that did not respond may be active
        pods = [pod for pod in cluster.app_pods(CENTRAL) if Pod(pod).is_running]
        if {pod.labels.get("ovn-northd-leader") for pod in pods} == {"false"}:
            runs = (cluster.run(tool_container(pod), NORTHD_STATUS, timeout=8) for pod in pods)
            return all(parse_northd(run.stdout, run.stderr).state != "active" for run in runs)
    return False
