"""The files and pods of ovn-central during a restore.

ovn-central is stopped meanwhile, so its files are reached through a helper pod on each node.
"""

import contextlib
import zlib
from collections.abc import Callable, Container, Mapping, Sequence
from itertools import count
from typing import Any, Unpack

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.cluster.runner import RunOptions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    PODS,
    Cancel,
    JsonObject,
    NotFoundError,
    PodRef,
)
from ko_tui.backend.commands.rollout import Waiter
from ko_tui.backend.commands.temporary.manifests import (
    CONTAINER,
    RUN_LABEL,
    pod_manifest,
    time_from_now,
    with_run_metadata,
)
from ko_tui.backend.commands.temporary.pods import start_problem
from ko_tui.backend.model.facts.members import probe_members
from ko_tui.backend.model.facts.restore_journal import HELPER_APP
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import ClusterError, UsageError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.texts.i18n import tr

DATABASE_DIRECTORY = "/etc/ovn"
NB_SCHEMA_FILE = "/usr/share/ovn/ovn-nb.ovsschema"
LIFE_SECONDS = 3600
START_SECONDS = 90.0
SECONDS = 300.0
OVS_DAEMONSETS = ("ovs-ovn", "ovs-ovn-dpdk")


class Central:
    """ovn-central of a live cluster: its files in /etc/ovn by node and name, and its pods.

    ``pods`` are existing pods, by node, through which the files are reached. On any other node a helper pod is created,
    which is found again by the ``stamp`` of the restore after a crash. Methods raise a ClusterError if they fail.
    """

    def __init__(
        self,
        cluster: Cluster,
        stamp: str,
        *,
        cancel: Cancel,
        on_text: OnText = quiet,
        seconds: float = SECONDS,
        pods: Mapping[str, PodRef] | None = None,
    ) -> None:
        self.cluster = cluster
        self._stamp = stamp
        self._cancel = cancel
        self._seconds = seconds
        self._pods = dict(pods or {})
        self._waiter = Waiter(cluster, seconds, cancel, on_text, patient=True)

    def names(self, node: str) -> set[str]:
        """Return the names of the files on a node."""
        return set(self._run(node, "ls", "-1A", DATABASE_DIRECTORY, writes=False).splitlines())

    def fetch(self, node: str, name: str) -> bytes:
        """Return the content of a file."""
        parts: list[bytes] = []
        self._run(node, "cat", f"{DATABASE_DIRECTORY}/{name}", writes=False, on_stdout=parts.append)
        return b"".join(parts)

    def digest(self, node: str, name: str) -> str:
        """Return the SHA-256 of a file in hexadecimal."""
        fields = self._run(node, "sha256sum", f"{DATABASE_DIRECTORY}/{name}", writes=False).split()
        return fields[0] if fields else ""

    def send(self, node: str, name: str, content: bytes) -> None:
        """Write a file."""
        # dd gets the length, since exec cannot signal the end of the input.
        options = (
            "bs=64K",
            f"count={len(content)}",
            "iflag=count_bytes,fullblock",
            "conv=fsync",
            "status=none",
        )
        self._run(node, "dd", f"of={DATABASE_DIRECTORY}/{name}", *options, stdin=content)

    def compact(self, node: str, name: str) -> None:
        """Have ovsdb-tool read a standalone file and write it again. It checks types, references and indexes."""
        self._run(node, "ovsdb-tool", "compact", f"{DATABASE_DIRECTORY}/{name}")

    def convert(self, node: str, name: str, new: str) -> None:
        """Write a copy of a northbound file in the schema of ovn-central's image.

        ovn-ctl does the same at its start, and replaces a file that it cannot convert with an empty database.
        """
        source, target = (f"{DATABASE_DIRECTORY}/{each}" for each in (name, new))
        self._run(node, "ovsdb-tool", "convert", source, NB_SCHEMA_FILE, target)

    def move(self, node: str, name: str, new: str) -> None:
        """Rename a file. Raises a ClusterError if ``new`` exists."""
        self._run(node, "mv", "-n", "-T", f"{DATABASE_DIRECTORY}/{name}", f"{DATABASE_DIRECTORY}/{new}")
        names = self.names(node)
        if name in names or new not in names:
            raise ClusterError(
                tr("{name} on {node} could not be renamed to {new}.", name=name, node=node, new=new)
            )

    def remove(self, node: str, name: str) -> None:
        self._run(node, "rm", "-f", f"{DATABASE_DIRECTORY}/{name}")

    def _run(self, node: str, *argv: str, **options: Unpack[RunOptions]) -> str:
        if node not in self._pods:
            self._pods[node] = self._start_helper(node)
        defaults = RunOptions(timeout=self._seconds, cancel=self._cancel, writes=True)
        run = self.cluster.runner.run(self._pods[node], argv, **(defaults | options))
        if run.exit_code != 0:
            raise ClusterError(
                tr(
                    "{argv} on {node} exited with status {status}: {error}",
                    argv=argv[0],
                    node=node,
                    status=run.exit_code,
                    error=run.stderr.strip()[-300:] or tr("no message"),
                )
            )
        return run.stdout

    def _helpers(self) -> Sequence[KubeObject]:
        selector = f"app={HELPER_APP},{RUN_LABEL}={self._stamp}"
        return self.cluster.source.list(PODS, namespace=self.cluster.namespace, label_selector=selector).items

    def _start_helper(self, node: str) -> PodRef:
        """Return the helper pod of a node; create it if needed. Raises RolloutStuckError if it does not start."""
        running: list[Pod] = []

        def pending() -> str:
            pods = [pod for pod in map(Pod, self._helpers()) if pod.node == node]
            alive = [pod for pod in pods if not pod.is_terminating and not pod.has_ended]
            running[:] = [pod for pod in alive if pod.is_running]
            if running:
                return ""
            if not alive:
                self._create_helper(node, {pod.name for pod in pods})
            state = start_problem(alive[0].raw) if alive else tr("it was not created")
            return tr(
                "the pod {app} on {node} is not running: {state}", app=HELPER_APP, node=node, state=state
            )

        advice = tr(
            "Check node status. Every node in NODE_IPS of ovn-central is needed. If one is lost: "
            "undo, remove its address from NODE_IPS, and start again."
        )
        Waiter(self.cluster, START_SECONDS, self._cancel).until(pending, advice, poll=0.2)
        return PodRef(running[0].namespace, running[0].name, CONTAINER)

    def _create_helper(self, node: str, taken: Container[str]) -> None:
        source = self.cluster.source
        namespace = self.cluster.namespace
        names = (f"{HELPER_APP}-{self._stamp}-{zlib.crc32(node.encode()):08x}-{number}" for number in count())
        name = next(name for name in names if name not in taken)  # earlier pods may still be terminating
        body = helper_manifest(source.get(DEPLOYMENTS, namespace, CENTRAL), node, name)
        self.cluster.create(
            PODS, namespace, with_run_metadata(body, self._stamp, "restore", time_from_now(LIFE_SECONDS))
        )

    def remove_helpers(self) -> None:
        """Delete the helper pods of this restore, including those of a process that was killed."""
        self._pods.clear()
        for pod in self._helpers():
            with contextlib.suppress(NotFoundError):
                self.cluster.delete(PODS, self.cluster.namespace, pod.name)

    def scale(self, replicas: int) -> None:
        body = {"spec": {"replicas": replicas}}
        self.cluster.patch(DEPLOYMENTS, self.cluster.namespace, CENTRAL, body, subresource="scale")

    def central_pods(self) -> list[str]:
        """Return the names of the ovn-central pods that have not ended."""
        namespace = self.cluster.namespace
        pods = self.cluster.source.list(PODS, namespace=namespace, label_selector=f"app={CENTRAL}").items
        # A pod that has ended has no open files, and may stay listed forever.
        return [pod.name for pod in pods if not Pod(pod).has_ended]

    def wait_stopped(self) -> None:
        def pending() -> str:
            pods = self.central_pods()
            return tr("still present: {names}", names=", ".join(pods)) if pods else ""

        self._wait(pending)

    def wait_started(self, replicas: int) -> None:
        self._waiter.rollout(DEPLOYMENTS, CENTRAL, replicas)

    def wait_serving(self, members: int) -> Database:
        """Wait until all ``members`` serve both databases, and ovn-northd has filled the southbound database.

        A single member may be standalone, as in Kube-OVN 1.17. Returns the northbound database that is served.
        """

        def pending() -> str:
            self.cluster.forget()
            for database in ("nb", "sb"):
                if text := self._missing_members(database, members):
                    return text
            expected = self._count_rows("nb", "Logical_Switch") + self._count_rows("nb", "Logical_Router")
            datapaths = self._count_rows("sb", "Datapath_Binding")
            if datapaths >= expected:
                return ""
            return tr(
                "ovn-northd has created {datapaths} of {expected} datapaths",
                datapaths=datapaths,
                expected=expected,
            )

        self._wait(pending)
        self.cluster.forget()
        return self.cluster.database("nb", cancel=self._cancel)

    def _missing_members(self, database: DatabaseName, members: int) -> str:
        states = probe_members(self.cluster, database)
        if not self.cluster.leader(database).certain:
            return tr("No server of the {database} database reports itself as leader", database=database)
        joined = sum(
            state.is_healthy and (members == 1 or state.status.kind == "clustered") for state in states
        )
        if joined < members:
            return tr(
                "{joined} of {members} members of the {database} database have joined",
                joined=joined,
                members=members,
                database=database,
            )
        return ""

    def _count_rows(self, database: DatabaseName, table: str) -> int:
        return len(self.cluster.fresh_rows(database, table, ("_uuid",)))

    def restart_ovs(self, stamp: str) -> None:
        """Restart every Open vSwitch pod. A second call with the same ``stamp`` only waits."""
        for name in ovs_daemon_sets(self.cluster):
            self._waiter.restart(DAEMONSETS, name, stamp)

    def _wait(self, pending: Callable[[], str]) -> None:
        self._waiter.until(
            pending,
            tr("See kubectl describe and the events in {namespace}.", namespace=self.cluster.namespace),
        )


def ovs_daemon_sets(cluster: Cluster) -> list[str]:
    """Return the names of the DaemonSets of Open vSwitch that exist."""
    names = []
    for name in OVS_DAEMONSETS:
        with contextlib.suppress(NotFoundError):
            names.append(cluster.source.get(DAEMONSETS, cluster.namespace, name).name)
    return names


def files_volume(deployment: KubeObject) -> dict[str, Any]:
    """Return the volume of ovn-central at /etc/ovn. Raises UsageError unless it is a whole directory of the node."""
    spec = deployment.spec["template"]["spec"]
    mount = _mount_at(spec, DATABASE_DIRECTORY)
    if mount.get("subPath") or mount.get("subPathExpr"):
        raise UsageError(
            tr("{central} mounts {path} with a subPath.", central=CENTRAL, path=DATABASE_DIRECTORY),
            tr("Put the whole path in the volume's hostPath."),
        )
    for volume in spec.get("volumes") or []:
        if mount and volume.get("name") == mount.get("name") and "hostPath" in volume:
            return dict(volume)
    raise UsageError(
        tr("{central} does not keep its databases in a directory on its nodes.", central=CENTRAL),
        tr("A control plane on volumes (single or hosted) is restored from a backup of the volume."),
    )


def _mount_at(pod_spec: Mapping[str, Any], path: str) -> Mapping[str, Any]:
    for container in pod_spec.get("containers") or []:
        for mount in container.get("volumeMounts") or []:
            if mount.get("mountPath") == path:
                return dict(mount)
    return {}


def helper_manifest(deployment: KubeObject, node: str, name: str) -> JsonObject:
    """Return the manifest of a helper pod: it has the image of ovn-central and its volume at /etc/ovn."""
    spec = deployment.spec["template"]["spec"]
    volume = files_volume(deployment)
    inherited = ("priorityClassName", "serviceAccountName", "imagePullSecrets")
    body = pod_manifest(
        name,
        (spec.get("containers") or [{}])[0].get("image", ""),
        ("sleep", str(LIFE_SECONDS)),
        LIFE_SECONDS,
        container={
            "securityContext": {"runAsUser": 0},
            "volumeMounts": [{"name": volume["name"], "mountPath": DATABASE_DIRECTORY}],
        },
        nodeName=node,
        hostNetwork=True,
        volumes=[volume],
        **{key: spec[key] for key in inherited if spec.get(key)},
    )
    body["metadata"]["labels"] = {"app": HELPER_APP}
    return body
