"""Read the conditions, events and log lines about an object. The functions raise only when cancelled."""

import re
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.endpoints import workload_of
from ko_tui.backend.access.cluster.pods import CNI, CONTROLLER, OVS_LABELS, tool_container
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import PODS, PodRef
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.daemon_logs import MAX_PODS, LogLine, read_log
from ko_tui.backend.model.facts.events import events_of
from ko_tui.backend.model.facts.logged_errors import WRITE_CONFLICT, describe_pod
from ko_tui.backend.model.facts.nodes import unready_nodes
from ko_tui.backend.model.facts.pod_failures import failed_pod, with_details
from ko_tui.backend.model.facts.pod_messages import LOG_LINES
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.shared_facts import question_fact
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.messages.entries import LogEntry, count_repeats, log_entries
from ko_tui.backend.network.messages.mentions import is_about_namesake, mention_pattern
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

LOG_SECONDS = 8.0  # that a request for a log may wait for data
MAX_NODES = 2  # whose daemons are read
_NETWORK_POD = regex(
    r"multus|kube-ovn|ovs-ovn|ovn-central|kube-proxy|cilium|sriov|whereabouts|\bcni\b|local-?dns"
)
_BAD_IF_TRUE = regex(
    r"Pressure|Unavailable|Error|Fail|Problem|Deadlock|Readonly|Frequent|Corrupt|Paused|Disruption"
)


class ObjectMessage(Struct, frozen=True):
    """The ``lines`` of a condition, event or log entry. It occurred ``count`` times, last at ``time`` (RFC 3339).

    An entry ``is_by_address`` if it does not have the object's name: another VPC may use the same address.
    ``doubtful`` are the lines that only precede those with the name: they may be about another object.
    """

    time: str
    source: str
    lines: Sequence[str]
    is_error: bool
    count: int = 1
    is_by_address: bool = False
    doubtful: Sequence[str] = ()


class ReadSource(Struct, frozen=True):
    """A log or list of events. ``since`` is the time of its first line, and ``error`` why it was not read."""

    name: str
    lines: int = 0
    since: str | None = None
    error: str | None = None
    has_failed: bool = False  # the read was tried


_Read = tuple[Sequence[ObjectMessage], ReadSource | None]


def collect_messages(
    model: Model, items: Sequence[TypedObject]
) -> tuple[list[ObjectMessage], list[ReadSource]]:
    """Return the messages about an object and its related ones, errors and the latest first, and their sources."""
    cluster = model.cluster
    nodes = list(filter(None, dict.fromkeys(node for item in items for node in _nodes_of(item))))[:MAX_NODES]
    reads = [(tr("events"), partial(_events, model, item)) for item in items]
    if not (isinstance(items[0], Pod) and items[0].ip):  # they have set up that pod
        reads += [(tr("network pods"), partial(_failed_network_pods, model, node)) for node in nodes]
    messages = [message for item in items for message in _conditions(item)]
    sources = []
    try:
        reads += [
            (pod.name, partial(_log_messages, model, name, pod, items))
            for name, pod in _daemons(cluster, nodes)
            if pod.is_running
        ]
    except KoError as error:
        sources.append(_unread(tr("logs"), error))
    with ContextPool(len(reads), thread_name_prefix="ko-messages") as pool:
        for found, source in pool.map(lambda read: _attempt(*read), reads):
            messages += found
            sources += [source] if source else []
    messages.sort(key=lambda message: (message.is_error, message.time), reverse=True)
    return messages, list(dict.fromkeys(sources))


def _attempt(name: str, read: Callable[[], _Read]) -> _Read:
    try:
        return read()
    except KoError as error:
        return (), _unread(name, error)


def _unread(name: str, error: KoError) -> ReadSource:
    unread = UnreadError.of(error, name)
    return ReadSource(
        name,
        error=tr("not in the snapshot") if unread.is_not_saved else error.what,
        has_failed=unread.withholds_verdict,
    )


def _nodes_of(item: TypedObject) -> Sequence[str]:
    if isinstance(item, Pod):
        return [item.node]
    if isinstance(item, Subnet):
        return item.gateway_nodes
    return (
        [item.name] if isinstance(item, Node) else [each.node for each in item.conditions if not each.is_true]
    )


def _conditions(item: TypedObject) -> Iterator[ObjectMessage]:
    for condition in item.conditions:
        is_error = condition.is_true == bool(_BAD_IF_TRUE.search(condition.type))
        parts = (condition.node, f"{condition.type}={condition.status}", condition.reason, condition.message)
        if condition.type != "ContainersReady":  # Ready repeats it
            yield ObjectMessage(condition.since, tr("condition"), [" ".join(filter(None, parts))], is_error)


def _events(model: Model, item: TypedObject) -> _Read:
    latest: dict[str, ObjectMessage] = {}
    for event in events_of(model, item.kind, item.key):
        if event.last_seen >= item.metadata.creation_timestamp:
            text = ": ".join(filter(None, (event.reason, event.plugin_error or event.message)))
            count = event.count + (latest[text].count if text in latest else 0)
            source = event.component or tr("event")
            latest[text] = ObjectMessage(event.last_seen, source, [text], event.raw.type == "Warning", count)
    return list(latest.values()), None


def _failed_network_pods(model: Model, node: str) -> _Read:
    cluster = model.cluster
    messages = []
    for pod in map(Pod, cluster.source.list(PODS, field_selector=f"spec.nodeName={node}").items):
        if pod.host_network and _NETWORK_POD.search(pod.name) and not (pod.is_ready or pod.has_ended):
            lines = [tr("{name} is not ready", name=pod.key)]
            failed = failed_pod(cluster, workload_of(pod.raw), pod)
            if (
                failed and unready_nodes(model).get(node) != "Unknown"
            ):  # there, a request for a log would hang
                lines.append(describe_pod(with_details(cluster, failed)).evidence)
            messages.append(
                ObjectMessage(utc_time(cluster_now(cluster)), tr("network pod"), lines, is_error=True)
            )
    return messages, None


def _daemons(cluster: Cluster, nodes: Sequence[str]) -> Iterator[tuple[str, Pod]]:
    """Without nodes, one kube-ovn-cni stands for all: each applies every Subnet, Vlan and Service."""
    yield from ((CONTROLLER, Pod(item)) for item in cluster.app_pods(CONTROLLER)[:MAX_PODS])
    for name, labels in ((CNI, [CNI]), ("ovn-controller", OVS_LABELS)):
        pods = sorted(map(Pod, cluster.app_pods(*labels)), key=lambda pod: (not pod.is_ready, pod.node))
        yield from ((name, pod) for pod in pods if pod.node in (nodes or [pods[0].node]))


def log_reads(cluster: Cluster, node: str) -> list[Callable[[], object]]:
    """Return the reads of the logs that :func:`collect_messages` needs for a pod on a node. Raises KoError."""
    pods = (pod for _, pod in _daemons(cluster, [node]) if pod.is_running)
    return [partial(_log_lines, cluster, tool_container(pod.raw)) for pod in pods]


@question_fact
def _log_lines(cluster: Cluster, container: PodRef) -> list[LogLine] | KoError:
    try:
        return read_log(cluster, container, tail=LOG_LINES, timeout=LOG_SECONDS)
    except KoError as error:
        return error.detached()


def _log_messages(model: Model, daemon: str, pod: Pod, items: Sequence[TypedObject]) -> _Read:
    lines = _log_lines(model.cluster, tool_container(pod.raw))
    if isinstance(lines, KoError):
        raise lines.detached()
    is_own_daemon = items[0].key == pod.key or (isinstance(items[0], Node) and daemon != CONTROLLER)
    entries = count_repeats(_entries_about(items, lines, is_own_daemon))
    names = [mention_pattern(item, by_address=False) for item in items]
    mention = _mention_of(items)
    messages = [
        ObjectMessage(
            entry.last,
            daemon,
            entry.distinct,
            entry.is_error and WRITE_CONFLICT not in entry.text,
            entry.count,
            not (is_own_daemon or isinstance(items[0], Node))
            and not any(name.search(text) for name in names for text in entry.texts),
            () if is_own_daemon else [text for text in entry.distinct if not mention.search(text)],
        )
        for entry in reversed(entries)
    ]
    return messages, ReadSource(pod.name, len(lines), lines[0].time if lines else None)


def _mention_of(items: Sequence[TypedObject]) -> re.Pattern[str]:
    return re.compile("|".join(mention_pattern(item).pattern for item in items))


def _entries_about(
    items: Sequence[TypedObject], lines: Sequence[LogLine], is_own_daemon: bool
) -> Iterator[LogEntry]:
    """Yield the entries that name an object since its creation. All errors of its own daemon count."""
    mention = _mention_of(items)
    created = min(item.metadata.creation_timestamp for item in items).rstrip("Z")
    for entry in log_entries(line for line in lines if (line.time or created) >= created):
        named = [index for index, text in enumerate(entry.texts) if mention.search(text)]
        if is_own_daemon and entry.is_error:
            yield entry
        elif named and not all(is_about_namesake(item, entry.text) for item in items):
            yield replace(entry, texts=entry.texts[: named[-1] + 1])
