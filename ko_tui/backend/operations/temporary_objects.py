"""What ko-tui creates or changes in a cluster for a while: noted on disk first, and always undone.

``with TemporaryObjects(cluster, "perf") as objects`` removes them at the end, also after an error. What a killed run
left is found by its journal on this machine or by the label in the cluster.
"""

from __future__ import annotations

import contextlib
import getpass
import secrets
import socket
import threading
import time
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import OVS_LABELS, is_ready, node_of
from ko_tui.backend.cluster.row_query import TOOL_SECONDS
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.guard.tables import OWN_FLOWS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.rollout import RolloutStuck, Waiting
from ko_tui.backend.source import (
    DAEMONSETS,
    NODES,
    PODS,
    SERVICES,
    ApiUnavailableError,
    Cancel,
    ForbiddenError,
    JsonObject,
    NotFoundError,
    Resource,
)
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError, PolicyRefusal, UsageError
from ko_tui.i18n import N_, encode_phrase, plural, tr
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_line
from ko_tui.ovn.ovsdb.rows import Row, parse_table
from ko_tui.util.escaping import utc_time
from ko_tui.util.files import locked, replace_file, state_path, writable
from ko_tui.util.regex import regex

MANAGED = "app.kubernetes.io/managed-by"
NAME = "ko-tui"
RUN_LABEL = "ko-tui/run"
OPERATION_LABEL = "ko-tui/operation"
OWNER_NOTE = "ko-tui/owner"
UNTIL_NOTE = "ko-tui/until"
KINDS = (PODS, SERVICES, DAEMONSETS)
GONE_SECONDS = 60.0
RETRY_SECONDS = 30.0
DOUBT_SECONDS = 2.0  # how long a creation whose answer was lost may still take effect
POLL_SECONDS = 0.2
CONTAINER = "ko-tui"  # of the pods that it makes
# How start_problem begins for a pod that will not start by itself.
STUCK = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "CreateContainerConfigError", "Failed")
_RUN = regex(r"[0-9a-f]{8}|\d{14}")  # of a restore the time when it began
_TABLE = regex(r"\d{1,3}")


class ObjectKey(msgspec.Struct, frozen=True):
    """One object by the plural of its kind and its name; the name is known before the object is made."""

    plural: str
    namespace: str
    name: str

    @property
    def resource(self) -> Resource:
        return next(kind for kind in KINDS if kind.plural == self.plural)

    def __str__(self) -> str:
        return f"{self.plural} {self.namespace}/{self.name}"


class Setting(msgspec.Struct, frozen=True):
    """A setting on a node, or an option of NB_Global (``node`` is ""). ``before``: its old value, "" for none."""

    node: str
    name: str
    value: str
    before: str = ""

    def __str__(self) -> str:
        return (
            tr("{name} on {node}", name=self.name, node=self.node)
            if self.node
            else tr("{name} in NB_Global", name=self.name)
        )


class RunJournal(msgspec.Struct):
    """What a run has made and changed. ``run`` is the value of the label on its objects, ``started`` a UTC time.

    ``owner`` is "" for a run of this machine. Another may be under way there: it is ``busy`` until its time is over.
    """

    run: str
    operation: str
    context: str
    server: str
    namespace: str
    started: str
    things: list[ObjectKey] = []
    settings: list[Setting] = []
    owner: str = ""
    busy: bool = False

    @property
    def path(self) -> Path:
        return directory() / f"{self.run}.json"

    def to_json(self) -> dict[str, Any]:
        return {
            "run": self.run,
            "operation": self.operation,
            "started": self.started,
            "owner": self.owner,
            "here": not self.owner,
            "busy": self.busy,
            "things": [
                {"kind": key.plural, "namespace": key.namespace, "name": key.name} for key in self.things
            ],
            "settings": [{"node": each.node, "name": each.name} for each in self.settings],
        }

    def __str__(self) -> str:
        when = tr(" of {started}", started=self.started) if self.started else ""
        note = tr("; {owner} may still be running it", owner=self.owner) if self.busy else ""
        if self.settings:
            return f"{self.operation}{when}: {settings_text(self.settings)}{note}"
        count = plural(len(self.things), "{count} object", "{count} objects")
        return f"{self.operation}{when}: {count} ({', '.join(t.name for t in self.things)}){note}"


def settings_text(settings: Sequence[Setting]) -> str:
    """Return what was changed: ``debug_drop_domain_id in NB_Global, collector set on 3 nodes``."""
    changed = [str(each) for each in settings if not each.node]
    on_nodes = Counter(each.name for each in settings if each.node)
    changed += [text_for("operations.on_nodes", name=name, count=count) for name, count in on_nodes.items()]
    return ", ".join(changed)


def start_problem(pod: KubeObject) -> str:
    """Return why a created pod does not run: ``ImagePullBackOff: Back-off pulling ...``, else its phase."""
    for status in pod.status.get("containerStatuses") or []:
        waiting = (status.get("state") or {}).get("waiting") or {}
        if waiting.get("reason"):
            return f"{waiting['reason']}: {waiting.get('message') or ''}".rstrip(": ")
    for condition in pod.status.get("conditions") or []:
        if condition.get("status") != "True" and condition.get("message"):
            return f"{condition.get('reason', '')}: {condition['message']}"
    return str(pod.status.get("phase") or tr("no state is known"))


def pod_body(
    name: str,
    image: str,
    command: Sequence[str],
    seconds: int,
    *,
    container: JsonObject | None = None,
    **spec: Any,
) -> JsonObject:
    """Return a pod that runs a command for so many seconds at most, on any node, without access to the API.

    ``spec`` and ``container`` are further fields of the pod and its only container, CONTAINER.
    """
    own = {"name": CONTAINER, "image": image, "imagePullPolicy": "IfNotPresent", "command": [*command]}
    fields = {
        "restartPolicy": "Never",
        "activeDeadlineSeconds": seconds,
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "tolerations": [{"operator": "Exists"}],
        "containers": [{**own, **(container or {})}],
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {**fields, **spec}}


def marked(body: JsonObject, run: str, operation: str, until: str) -> JsonObject:
    """Return an object with the labels and annotations by which it is found when its run was killed."""
    metadata = body["metadata"]
    labels = {**metadata.get("labels", {}), **run_labels(run, operation)}
    notes = {**metadata.get("annotations", {}), OWNER_NOTE: owner(), UNTIL_NOTE: until}
    return {**body, "metadata": {**metadata, "labels": labels, "annotations": notes}}


def run_labels(run: str, operation: str) -> dict[str, str]:
    """Return the labels of everything that a run creates, pods of a DaemonSet too."""
    return {MANAGED: NAME, RUN_LABEL: run, OPERATION_LABEL: operation}


def owner() -> str:
    """Return who runs ko-tui, as ``user@machine``."""
    try:
        return f"{getpass.getuser()}@{socket.gethostname()}"
    except (OSError, KeyError):
        return f"unknown@{socket.gethostname()}"


def utc(after: float = 0.0) -> str:
    """Return the time in so many seconds, as Kubernetes writes it."""
    return utc_time(time.time() + after)


def wait_for_pods(waiting: Waiting, names: Sequence[str]) -> dict[str, str]:
    """Return the addresses of created pods once all are ready. Raises RolloutStuck with the reason, at once when a pod
    cannot start."""
    cluster = waiting.cluster
    ready = dict[str, str]()

    def missing() -> str:
        pods = [cluster.source.get(PODS, cluster.namespace, name) for name in names]
        for pod in pods:
            if is_ready(pod) and pod.name not in ready:
                ready[pod.name] = str(pod.status.get("podIP") or "")
                waiting.on_text(tr("{name} is ready at {ready}", name=pod.name, ready=ready[pod.name]))
        waits = {pod.name: start_problem(pod) for pod in pods if pod.name not in ready}
        text = "; ".join(f"{name}: {reason}" for name, reason in waits.items())
        if any(reason.startswith(STUCK) for reason in waits.values()):
            raise RolloutStuck(tr("{text}."), advice, text=text)
        return text

    advice = tr("Check that the image exists and that these nodes can run the pod.")
    replace(waiting, on_text=quiet).until(missing, advice, poll=POLL_SECONDS)
    return ready


def need_write(cluster: Cluster, what: str) -> None:
    """Raise PolicyRefusal without --allow-write, and UsageError on a saved cluster."""
    if cluster.options.mode != "allow-write":
        raise PolicyRefusal(
            tr("{problem}, and ko-tui is read-only.", problem=what), tr("Start it with --allow-write.")
        )
    if not cluster.live:
        raise UsageError(
            tr("{problem}, and this is a saved one.", problem=what), tr("Name a live cluster with --context.")
        )


class TemporaryObjects:
    """A run that makes objects in Kube-OVN's namespace. ``left`` says, at the end, what could not be removed.

    ``seconds`` is how long the run takes at most: until then others take it to be under way.
    """

    def __init__(
        self, cluster: Cluster, operation: str, *, seconds: float = 3600.0, on_text: OnText = quiet
    ) -> None:
        need_write(cluster, tr("{operation} makes objects in the cluster", operation=operation))
        self.cluster = cluster
        self.operation = operation
        self.run = secrets.token_hex(4)
        self.left: list[str] = []
        self._on_text = on_text
        self.until = utc(seconds)
        info = cluster.info
        self._journal = RunJournal(self.run, operation, info.label, info.server, cluster.namespace, utc())
        self._doubtful: set[ObjectKey] = set()
        self._lock = locked(self._journal.path)
        self._noting = threading.Lock()

    def __enter__(self) -> TemporaryObjects:
        self._lock.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        journal = self._journal
        try:
            if journal.things:
                self._on_text(tr("removing the created objects"))
            if journal.settings:
                self._on_text(tr("restoring the configuration"))
            self.left = undo(self.cluster, journal, doubtful=self._doubtful, on_text=self._on_text)
        finally:
            self._lock.__exit__(None, None, None)

    def name(self, word: str) -> str:
        """Return a name unique to this run, of at most 63 characters."""
        return f"ko-tui-{word[:40].rstrip('-.')}-{self.run}"

    def labels(self) -> dict[str, str]:
        """Return the labels of everything that this run creates, pods of a DaemonSet too."""
        return run_labels(self.run, self.operation)

    def change(self, settings: Sequence[Setting]) -> None:
        """Note settings in the journal, before they are changed. They are put back at the end. Safe for threads."""
        with self._noting:
            self._journal.settings += settings
            save(self._journal)

    def create(self, resource: Resource, body: JsonObject) -> KubeObject:
        """Note an object in the journal, then create it. It is removed at the end, even after an error here."""
        body = marked(body, self.run, self.operation, self.until)
        body["metadata"]["namespace"] = namespace = self._journal.namespace
        key = ObjectKey(resource.plural, namespace, body["metadata"]["name"])
        self._journal.things.append(key)
        save(self._journal)
        self._on_text(tr("creating {name}", name=key))
        try:
            return self.cluster.source.create(resource, namespace, body)
        except ApiUnavailableError:
            self._doubtful.add(key)  # it may have been made all the same, or be made any moment
            raise


def find_leftovers(cluster: Cluster, *, unread: list[str] | None = None) -> list[RunJournal]:
    """Return what killed runs left in this cluster, found by local journals and by labels.

    A journal of which nothing is there any more is discarded. Raises the source's errors, except that a kind that
    may not be listed is known by journals alone. With ``unread``, every node is read, and what cannot be
    is added there.
    """
    ended, running = read_all()
    namespace = cluster.namespace
    hidden: set[str] = set()
    labelled: dict[str, RunJournal] = {}
    for kind in KINDS:
        try:
            items = cluster.source.list(kind, namespace=namespace, label_selector=f"{MANAGED}={NAME}").items
        except ForbiddenError:
            hidden.add(kind.plural)
            continue
        for item in items:
            run = item.labels.get(RUN_LABEL, "")
            if _RUN.fullmatch(run) and run not in running and not item.metadata.owner_references:
                if run not in labelled:
                    who, until = (item.annotations.get(name, "") for name in (OWNER_NOTE, UNTIL_NOTE))
                    labelled[run] = _of_others(
                        cluster, run, item.labels.get(OPERATION_LABEL, "?"), who, until
                    )
                    labelled[run].started = item.metadata.creation_timestamp
                labelled[run].things.append(ObjectKey(kind.plural, item.namespace, item.name))
    leftovers = []
    for journal in ended:
        if journal.server != cluster.info.server:
            continue
        seen = labelled.pop(journal.run, None)
        unseen = [key for key in journal.things if key.plural in hidden or key.namespace != namespace]
        journal.things = [*dict.fromkeys((*unseen, *(seen.things if seen else ())))]
        if journal.things or journal.settings:
            leftovers.append(journal)
        else:
            discard(journal)
    leftovers += labelled.values()
    if cluster.options.mode == "strict":
        return leftovers
    try:
        known = {*running, *(journal.run for journal in ended)}
        leftovers += _sampling_of_others(cluster, known, unread)
    except KoError as error:  # who may not read the databases has changed nothing there
        if unread is not None:
            unread.append(error.what)
    return leftovers


def _of_others(cluster: Cluster, run: str, operation: str, who: str, until: str) -> RunJournal:
    """Return an empty journal for a run that has none here. ``until``: the time when it is over."""
    journal = RunJournal(run, operation, cluster.info.label, cluster.info.server, cluster.namespace, "")
    journal.owner = who or "somebody"
    journal.busy = until > utc()
    return journal


def remove(cluster: Cluster, leftovers: Sequence[RunJournal], *, on_text: OnText = quiet) -> list[str]:
    """Remove what killed runs left and return what could not be removed. Needs --allow-write."""
    need_write(cluster, tr("Removing objects changes the cluster"))
    left: list[str] = []
    for leftover in leftovers:
        on_text(tr("removing {leftover}", leftover=leftover))
        left += undo(cluster, leftover, on_text=on_text)
    return left


def undo(
    cluster: Cluster, journal: RunJournal, *, doubtful: Collection[ObjectKey] = (), on_text: OnText = quiet
) -> list[str]:
    """Restore the settings of a run, delete its objects, and wait until they are gone; then discard its journal.

    Returns what could not be undone, with the reason. Only what carries the run's label is touched. An API server that
    is away is asked again for a while; ``doubtful`` objects may still come into being.
    """
    left = restore_settings(cluster, journal.run, journal.settings)
    remaining = journal.things[::-1]
    began = answered = time.monotonic()
    away = False
    while remaining:
        still = []
        for key in remaining:
            try:
                there = _delete(cluster, journal.run, key)
                answered = time.monotonic()
            except KoError as error:
                if not isinstance(error, ApiUnavailableError) or time.monotonic() > answered + RETRY_SECONDS:
                    left.append(f"{key}: {error.title}: {error.what}")
                    continue
                if not away:
                    on_text(tr("the API server does not respond; retrying to remove the created objects"))
                there = away = True
                time.sleep(1.0)
            if there or (key in doubtful and time.monotonic() < began + DOUBT_SECONDS):
                still.append(key)
        remaining = still
        if remaining and time.monotonic() > began + GONE_SECONDS:
            left += [
                tr("{name}: deleted, and still there after {seconds:.0f} s", name=key, seconds=GONE_SECONDS)
                for key in remaining
            ]
            break
        if remaining:
            time.sleep(POLL_SECONDS)
    if not left and not journal.owner:
        discard(journal)
    return left


def _delete(cluster: Cluster, run: str, key: ObjectKey) -> bool:
    """Ask for its deletion when it is there and ours; True while it, or a pod that it made, is there."""
    source = cluster.source
    try:
        existing = source.get(key.resource, key.namespace, key.name)
        if existing.labels.get(RUN_LABEL) != run:
            return False
        if not existing.metadata.deletion_timestamp:
            source.delete(key.resource, key.namespace, key.name)
    except NotFoundError:
        if key.resource != DAEMONSETS:
            return False
        selector = f"{RUN_LABEL}={run}"
        return bool(source.list(PODS, namespace=key.namespace, label_selector=selector).items)
    return True


def read_all() -> tuple[list[RunJournal], set[str]]:
    """Return the runs on this machine whose process has ended, oldest first, and the names of those still running.

    A file that is no journal of its name is skipped: the label in the cluster still marks the objects of its run.
    """
    ended: list[RunJournal] = []
    running: set[str] = set()
    for path in sorted(directory().glob("*.json")):
        with contextlib.suppress(OSError, msgspec.DecodeError):
            journal = msgspec.json.decode(path.read_bytes(), type=RunJournal)
            if journal.path != path:
                continue
            with locked(path) as free:
                if not free:
                    running.add(journal.run)
                elif path.exists():
                    ended.append(journal)
                else:  # it finished since the file was read
                    path.with_suffix(".lock").unlink(missing_ok=True)
    return sorted(ended, key=lambda j: j.started), running


def save(journal: RunJournal) -> None:
    """Write the journal to the disk. Raises UsageError; then nothing may be created."""
    advice = tr("Created objects are recorded there first. Free disk space, or set XDG_STATE_HOME.")
    with writable(journal.path, advice):
        replace_file(journal.path, msgspec.json.encode(journal, enc_hook=encode_phrase), lasting=True)


def discard(journal: RunJournal) -> None:
    """Delete the journal of a run whose objects are gone."""
    for path in (journal.path, journal.path.with_suffix(".lock")):
        with contextlib.suppress(OSError):
            path.unlink()


def directory() -> Path:
    return state_path() / "created"


# -- Settings of drop sampling: options of NB_Global, and on each node a collector set and a flow --

BRIDGE = "br-int"
COLLECTOR_SET = "debug_drop_collector_set"
DOMAIN = "debug_drop_domain_id"
COLLECTOR = "collector set"  # as a setting of a node; its value is the table that gets a flow
# external_ids of a collector set: the run that created it, by whom, until when, and what else it has changed.
LABEL = "ko-tui"
OWNER_ID, UNTIL_ID, OPTIONS_ID, TABLE_ID = (
    f"{LABEL}-{name}" for name in ("owner", "until", "options", "table")
)
ABOVE_LAST = 1  # the priority of the flow: OVN's last one has 0


def global_options(cluster: Cluster) -> Mapping[str, str]:
    """Return the options of the northbound database, as they are now."""
    rows = cluster.rows("nb", "NB_Global", ("options",), max_age=0).value
    return dict(rows[0]["options"] or {}) if rows else {}


def set_options(cluster: Cluster, values: Mapping[str, str]) -> None:
    """Set options of NB_Global; those with the value "" are removed."""
    words = [f"options:{name}={value}" for name, value in values.items() if value]
    commands = ["--", "set", "NB_Global", ".", *words] if words else []
    for name in (name for name, value in values.items() if not value):
        commands += ["--", "remove", "NB_Global", ".", "options", name]
    argv = ("ovn-nbctl", f"--timeout={TOOL_SECONDS}", *commands)
    run, _ = cluster.run_on_leader("nb", lambda _: argv, timeout=TOOL_SECONDS + 5, writes=True)
    require_success(run)


def collector_sets(cluster: Cluster, node: str, *, condition: str) -> list[Row]:
    """Return the collector sets of a node that meet a condition."""
    argv = (
        "ovs-vsctl", "--timeout=10", "--format=json", "--columns=_uuid,external_ids",
        "find", "Flow_Sample_Collector_Set", condition,
    )  # fmt: skip
    return parse_table(require_success(cluster.run(cluster.ovs(node), argv, timeout=15)).stdout)


def _sampling_of_others(
    cluster: Cluster, known: Collection[str], unread: list[str] | None
) -> Iterator[RunJournal]:
    """Yield the drop sampling that runs of other machines have turned on, from the collector sets of the nodes.

    Anybody in the cluster can write these rows: only what a run writes there is accepted. Raises the errors of the
    source; a node that does not answer is left out, and named in ``unread``.
    """
    options = global_options(cluster)
    if unread is None and options.get(COLLECTOR_SET, "0") == "0":
        return
    nodes = sorted({node_of(pod) for pod in cluster.app_pods(*OVS_LABELS)} - {""})
    found: dict[str, RunJournal] = {}
    ask = partial(collector_sets, cluster, condition=f'external_ids:{LABEL}!=""')
    for node, rows in map_parallel(nodes, ask):
        if isinstance(rows, KoError) and unread is not None:
            unread.append(tr("{node}: {problem}", node=node, problem=rows.what))
        for row in rows if not isinstance(rows, KoError) else ():
            ids: Mapping[str, str] = row["external_ids"] or {}
            run = ids.get(LABEL, "")
            if not _RUN.fullmatch(run) or run in known:
                continue
            if run not in found:
                who = ids.get(OWNER_ID, "")
                until = ids.get(UNTIL_ID, "")
                found[run] = _of_others(cluster, run, "drops --packets", who, until)
                names = {COLLECTOR_SET, DOMAIN}.intersection(ids.get(OPTIONS_ID, "").split()) & {*options}
                found[run].settings = [Setting("", name, options.get(name, "")) for name in sorted(names)]
            table = ids.get(TABLE_ID, "")
            found[run].settings.append(Setting(node, COLLECTOR, table if _TABLE.fullmatch(table) else "0"))
    yield from found.values()


def restore_settings(cluster: Cluster, run: str, settings: Sequence[Setting]) -> list[str]:
    """Put settings back, except what somebody else has changed since; return what could not be, with the reason."""
    left = []
    northbound = [setting for setting in settings if not setting.node]
    try:
        if northbound:
            now = global_options(cluster)
            ours = {each.name: each.before for each in northbound if now.get(each.name) == each.value}
            if ours:
                set_options(cluster, ours)
    except KoError as error:
        left.append(f"{northbound[0]}: {error.title}: {error.what}")
    nodes = [setting for setting in settings if setting.node]
    for setting, answer in map_parallel(nodes, lambda setting: _remove_collector(cluster, setting, run)):
        if isinstance(answer, KoError):
            left.append(f"{setting}: {answer.title}: {answer.what}")
    return left


def _remove_collector(cluster: Cluster, setting: Setting, run: str) -> None:
    """Remove the collector set of a run, and its flow; the IPFIX row goes with it. A node that is gone has none."""
    node = setting.node
    try:
        rows = collector_sets(cluster, node, condition=f"external_ids:{LABEL}={run}")
    except KoError:
        if node in {each.name for each in cluster.source.list(NODES).items}:
            raise
        return
    commands = []
    if rows:
        destroy = [
            "ovs-vsctl",
            "--no-wait",
            "--timeout=10",
            "--if-exists",
            "destroy",
            "Flow_Sample_Collector_Set",
        ]
        commands.append((*destroy, *(str(row["_uuid"]) for row in rows)))
    if setting.value != "0":
        flow = f"table={setting.value},priority={ABOVE_LAST}"
        commands.append(("ovs-ofctl", "--timeout=10", "--strict", "del-flows", BRIDGE, flow))
    for argv in commands:
        require_success(cluster.run(cluster.ovs(node), argv, timeout=15, writes=True))


# -- Drop sampling of OVN: turned on for a while, then everything as it was before --
# While NB_Global names a collector set (``debug_drop_collector_set``, ovn-nb(5)), each flow that drops also reports the
# packet to the IPFIX collectors of that set on its node (Flow_Sample_Collector_Set in ovs-vswitchd.conf.db(5)). Here
# the only collector of a node is on its loopback. Every change is in the journal of the run before it is made.

OWN_DOMAIN = "1"  # any number below 255
OLDEST = (22, 12)
MOST_NODES = 30  # each takes one of the long execs that a session has
READY_SECONDS = 30.0  # within which a node has the flows that sample
EFFECT = (
    tr(
        "Turns on OVN's drop sampling: two options of the northbound database, and a collector "
        "on the loopback of each node."
    ),
    tr("OVN replaces its flows that drop, so their counters restart at 0."),
    tr("Each dropped packet costs ovs-vswitchd some CPU time."),
    tr("Everything is restored at the end."),
)
_RELEASE = regex(r"^(\d\d)\.(\d\d)\b")


class SamplingInUse(ClusterError):
    """Somebody else receives the samples."""

    title = N_("Drop sampling is in use")


class SamplingPlan(Struct, frozen=True):
    """``number``: of the collector set. ``options``: what changes in NB_Global; none when it names the set already."""

    nodes: tuple[str, ...]
    number: int
    options: tuple[Setting, ...]

    target = "drops"  # what a person types to agree

    effect = "\n".join(EFFECT)


def plan_sampling(cluster: Cluster, nodes: Sequence[str] = ()) -> SamplingPlan:
    """Return what to change for samples from ``nodes`` (all when empty).

    Raises UsageError for an unknown node or an old OVN, SamplingInUse, and the errors of the source.
    """
    need_write(cluster, tr("Drop sampling changes the configuration of OVN"))
    present = sorted({node_of(pod) for pod in cluster.app_pods(*OVS_LABELS)} - {""})
    for node in nodes:
        if node not in present:
            raise UsageError(
                tr("Node {node} has no Open vSwitch pod.", node=node),
                tr("Nodes: {present}", present=", ".join(present)),
            )
    chosen = tuple(nodes or present)
    if len(chosen) > MOST_NODES:
        raise UsageError(
            tr("{count} nodes are too many to receive from at once.", count=len(chosen)),
            tr("Name up to {most} of them: --node NAME", most=MOST_NODES),
        )
    options = global_options(cluster)
    release = _RELEASE.match(options.get("northd_internal_version", ""))
    if release is not None and (int(release[1]), int(release[2])) < OLDEST:
        raise UsageError(
            tr(
                "This cluster runs OVN {release}. Drop sampling needs OVN 22.12 or later.", release=release[0]
            ),
            tr("Without --packets, drops counts the packets of each rule."),
        )
    used = options.get(COLLECTOR_SET, "0")
    if used != "0":
        _check_unused(cluster, present, used)
        return SamplingPlan(chosen, int(used), ())
    number = 1 + secrets.randbelow(2**31 - 1)
    wanted = {COLLECTOR_SET: str(number)}
    if options.get(DOMAIN, "0") == "0":
        wanted[DOMAIN] = OWN_DOMAIN
    changes = tuple(Setting("", name, value, options.get(name, "")) for name, value in wanted.items())
    return SamplingPlan(chosen, number, changes)


def _check_unused(cluster: Cluster, nodes: Sequence[str], number: str) -> None:
    """Raise SamplingInUse when a node has a collector set of that number: a second collector would get no templates."""
    for node, answer in map_parallel(nodes, partial(collector_sets, cluster, condition=f"id={number}")):
        if isinstance(answer, KoError) or not answer:
            continue
        run = (answer[0]["external_ids"] or {}).get(LABEL)
        if run:
            raise SamplingInUse(
                tr("Another ko-tui receives the dropped packets, or was killed while it did."),
                tr("Wait for it. If none runs: ko-tui --allow-write cleanup"),
            )
        raise SamplingInUse(
            tr(
                "Collector set {number} on {node} receives the dropped packets already.",
                number=number,
                node=node,
            ),
            tr("Read them at its collector, or remove {option} from NB_Global first.", option=COLLECTOR_SET),
        )


def turn_on(run: TemporaryObjects, plan: SamplingPlan, ports: Mapping[str, int]) -> dict[str, str]:
    """Have the dropped packets of each node sent to a UDP port of its loopback; return node -> why that failed."""
    run.change(plan.options)
    answers = dict(map_parallel(ports, lambda node: _add_collector(run, plan, node, ports[node])))
    failed = {node: answer.what for node, answer in answers.items() if isinstance(answer, KoError)}
    if plan.options and len(failed) < len(ports):
        set_options(run.cluster, {setting.name: setting.value for setting in plan.options})
    return failed


def _own_flows(cluster: Cluster, node: str) -> list[OpenFlow]:
    """Return the flows that ovn-controller makes by itself."""
    argv = ("ovs-ofctl", "--timeout=10", "--no-stats", "dump-flows", BRIDGE, OWN_FLOWS)
    lines = require_success(cluster.run(cluster.ovs(node), argv, timeout=15)).stdout.splitlines()
    return [parse_line(line) for line in lines if "actions=" in line]


def table_behind_tunnels(cluster: Cluster, node: str) -> int:
    """Return the table where OVN drops what it has sent through a tunnel, and finds no receiver for here; 0 for none.

    Its number differs by release. Three tables end with a drop that ovn-controller adds by itself: where packets come
    in, this one, and where they leave for an interface (physical.c of OVN 22.12 to 26.03).
    """
    tables = {
        flow.table or 0
        for flow in _own_flows(cluster, node)
        if not flow.match and not flow.priority and flow.actions.startswith(("drop", "sample("))
    }
    return sorted(tables)[1] if len(tables) == 3 and 0 in tables else 0


def _add_collector(run: TemporaryObjects, plan: SamplingPlan, node: str, port: int) -> None:
    """Add a collector set, behind a flow that keeps tunnelled packets out of the samples: those are no drops."""
    table = table_behind_tunnels(run.cluster, node)
    run.change([Setting(node, COLLECTOR, str(table))])
    notes = {
        LABEL: run.run,
        OWNER_ID: owner(),
        UNTIL_ID: run.until,
        OPTIONS_ID: " ".join(setting.name for setting in plan.options),
        TABLE_ID: table,
    }
    pod = run.cluster.ovs(node)
    if table:
        flow = f"table={table},priority={ABOVE_LAST},actions=drop"
        argv: tuple[str, ...] = ("ovs-ofctl", "--timeout=10", "add-flow", BRIDGE, flow)
        require_success(run.cluster.run(pod, argv, timeout=15, writes=True))
    argv = (
        "ovs-vsctl", "--no-wait", "--timeout=10",  # waiting would raise next_cfg
        "--", "--id=@bridge", "get", "Bridge", BRIDGE,
        "--", "--id=@ipfix", "create", "IPFIX", f'targets="127.0.0.1:{port}"',
        "--", "create", "Flow_Sample_Collector_Set", f"id={plan.number}", "bridge=@bridge", "ipfix=@ipfix",
        *(f'external_ids:{name}="{value}"' for name, value in notes.items()),
    )  # fmt: skip
    require_success(run.cluster.run(pod, argv, timeout=15, writes=True))


def wait_for_flows(cluster: Cluster, nodes: Sequence[str], number: int, cancel: Cancel) -> list[str]:
    """Wait until the flows of each node sample; return the nodes where they do not within READY_SECONDS.

    Cancelled, it returns none.
    """
    deadline = time.monotonic() + READY_SECONDS
    sample = f"collector_set_id={number},"

    def samples(node: str) -> bool:
        while not cancel.cancelled and time.monotonic() < deadline:
            # These are written together with those of the databases.
            if any(sample in flow.actions for flow in _own_flows(cluster, node)):
                return True
            cancel.wait(POLL_SECONDS)
        return False

    late = sorted(node for node, answer in map_parallel(nodes, samples) if answer is not True)
    return [] if cancel.cancelled else late
