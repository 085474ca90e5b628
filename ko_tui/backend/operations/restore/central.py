"""x"""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Unpack

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import CENTRAL, Database
from ko_tui.backend.cluster.runner import RunOptions
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.members import probe_members
from ko_tui.backend.operations.restore.journal import HELPER_APP
from ko_tui.backend.operations.rollout import Waiter
from ko_tui.backend.operations.temporary.manifests import (
    CONTAINER,
    RUN_LABEL,
    pod_manifest,
    time_from_now,
    with_run_metadata,
)
from ko_tui.backend.operations.temporary.pods import start_problem
from ko_tui.backend.source import DAEMONSETS, DEPLOYMENTS, PODS, Cancel, JsonObject, NotFound, PodRef
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import tr

PLACE = "/etc/ovn"
LIFE_SECONDS = 3600
START_SECONDS = 90.0
SECONDS = 300.0
OVS = ("ovs-ovn", "ovs-ovn-dpdk")


class Central:
    """ovn-central of a live cluster: its files in /etc/ovn by node and name, and its pods.

    Only reading is done without --allow-write and a confirmed plan. ``pods``: by node, those through which the files
    are reached. On other nodes a helper pod is created, and found again by the ``stamp`` of the restore after a crash.
    """

    def __init__(
        self,
        cluster: Connection,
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
        self._waiting = Waiter(cluster, seconds, cancel, on_text, patient=True)

    # -- files ------------------------------------------------------------------------------------------------------

    def names(self, node: str) -> set[str]:
        return set(self._on(node, "ls", "-1A", PLACE, writes=False).splitlines())

    def fetch(self, node: str, name: str) -> bytes:
        parts: list[bytes] = []
        self._on(node, "cat", f"{PLACE}/{name}", writes=False, on_stdout=parts.append)
        return b"".join(parts)

    def digest(self, node: str, name: str) -> str:
        words = self._on(node, "sha256sum", f"{PLACE}/{name}", writes=False).split()
        return words[0] if words else ""

    def send(self, node: str, name: str, content: bytes) -> None:
        # The program is told how much will come: before Kubernetes 1.30 it cannot be told that the input has ended.
        how = ("bs=64K", f"count={len(content)}", "iflag=count_bytes,fullblock", "conv=fsync", "status=none")
        self._on(node, "dd", f"of={PLACE}/{name}", *how, stdin=content)

    def to_standalone(self, node: str, name: str, new: str) -> None:
        self._on(node, "ovsdb-tool", "cluster-to-standalone", f"{PLACE}/{new}", f"{PLACE}/{name}")

    def move(self, node: str, name: str, new: str) -> None:
        """Rename a file, never over another: ``mv -n`` then leaves both, which is an error here."""
        self._on(node, "mv", "-n", "-T", f"{PLACE}/{name}", f"{PLACE}/{new}")
        names = self.names(node)
        if name in names or new not in names:
            raise ClusterError(
                tr("{name} on {node} could not be renamed to {new}.", name=name, node=node, new=new)
            )

    def remove(self, node: str, name: str) -> None:
        self._on(node, "rm", "-f", f"{PLACE}/{name}")

    def _on(self, node: str, *argv: str, **options: Unpack[RunOptions]) -> str:
        if node not in self._pods:
            self._pods[node] = self._start(node)
        usual = RunOptions(timeout=self._seconds, cancel=self._cancel, writes=True)
        run = self.cluster.runner.run(self._pods[node], argv, **(usual | options))
        if run.exit_code != 0:
            raise ClusterError(
                tr(
                    "{argv} on {node} ended with status {status}: {error}",
                    argv=argv[0],
                    node=node,
                    status=run.exit_code,
                    error=run.stderr.strip()[-300:] or tr("no message"),
                )
            )
        return run.stdout

    # -- helper pods ------------------------------------------------------------------------------------------------

    def _helpers(self) -> Sequence[KubeObject]:
        selector = f"app={HELPER_APP},{RUN_LABEL}={self._stamp}"
        return self.cluster.source.list(PODS, namespace=self.cluster.namespace, label_selector=selector).items

    def _start(self, node: str) -> PodRef:
        """Return the helper pod of a node, and create it if needed. Raises RolloutStuck when it does not run."""
        found: list[KubeObject] = []

        def missing() -> str:
            own = [p for p in self._helpers() if p.spec.get("nodeName") == node]
            alive = [p for p in own if not p.metadata.deletion_timestamp and not has_ended(p)]
            found[:] = [p for p in alive if p.status.get("phase") == "Running"]
            if not alive:
                self._create(node, len(own))
            state = start_problem(alive[0]) if alive else tr("it was not made")
            return (
                ""
                if found
                else tr(
                    "the pod {app} on {node} does not run: {state}", app=HELPER_APP, node=node, state=state
                )
            )

        Waiter(self.cluster, START_SECONDS, self._cancel).until(
            missing,
            tr(
                "Check node status. Every node in NODE_IPS of ovn-central is needed. If one is lost: "
                "undo, remove its address from NODE_IPS, and start again."
            ),
            poll=0.2,
        )
        return PodRef(found[0].namespace, found[0].name, CONTAINER)

    def _create(self, node: str, number: int) -> None:
        source = self.cluster.source
        namespace = self.cluster.namespace
        name = f"{HELPER_APP}-{self._stamp}-{zlib.crc32(node.encode()):08x}-{number}"
        body = helper_body(source.get(DEPLOYMENTS, namespace, CENTRAL), node, name)
        source.create(
            PODS, namespace, with_run_metadata(body, self._stamp, "restore", time_from_now(LIFE_SECONDS))
        )

    def remove_helpers(self) -> None:
        """Remove all of them, also those of a ko-tui that was killed."""
        self._pods.clear()
        for pod in self._helpers():
            with contextlib.suppress(NotFound):
                self.cluster.source.delete(PODS, self.cluster.namespace, pod.name)

    # -- ovn-central ------------------------------------------------------------------------------------------------

    def scale(self, replicas: int) -> None:
        body = {"spec": {"replicas": replicas}}
        self.cluster.source.patch(DEPLOYMENTS, self.cluster.namespace, CENTRAL, body, subresource="scale")

    def central_pods(self) -> list[str]:
        namespace = self.cluster.namespace
        pods = self.cluster.source.list(PODS, namespace=namespace, label_selector=f"app={CENTRAL}").items
        # A pod that has ended holds no file open any more, and may stay listed for ever.
        return [pod.name for pod in pods if not has_ended(pod)]

    def wait_stopped(self) -> None:
        def missing() -> str:
            pods = self.central_pods()
            return tr("still there: {names}", names=", ".join(pods)) if pods else ""

        self._wait(missing)

    def wait_started(self, replicas: int) -> None:
        self._waiting.rollout(DEPLOYMENTS, CENTRAL, replicas)

    def wait_serving(self, members: int) -> dict[str, int]:
        """Wait until both databases have a leader and all members, and ovn-northd has filled the southbound database.

        Returns the number of rows by northbound table.
        """
        counts: dict[str, int] = {}

        def missing() -> str:
            self.cluster.answers.forget()
            for database in ("nb", "sb"):
                if text := self._missing_members(database, members):
                    return text
            for table in ("Logical_Switch", "Logical_Router", "Logical_Switch_Port", "ACL", "Load_Balancer"):
                counts[table] = self._count_rows("nb", table)
            expected = counts["Logical_Switch"] + counts["Logical_Router"]
            datapaths = self._count_rows("sb", "Datapath_Binding")
            return (
                tr(
                    "ovn-northd has made {datapaths} of {expected} datapaths",
                    datapaths=datapaths,
                    expected=expected,
                )
                if datapaths < expected
                else ""
            )

        self._wait(missing)
        return counts

    def _missing_members(self, database: Database, members: int) -> str:
        answers = probe_members(self.cluster, database)
        if not self.cluster.leader(database).certain:
            return tr("No server of the {database} database reports itself as leader", database=database)
        joined = sum(m.status.status == "cluster member" and not m.problem for m in answers)
        if joined < members:
            return tr(
                "{joined} of {members} members of the {database} database have joined",
                joined=joined,
                members=members,
                database=database,
            )
        return ""

    def _count_rows(self, database: Database, table: str) -> int:
        return len(self.cluster.rows(database, table, ("_uuid",), max_age=0.0).value)

    def restart_ovs(self, mark: str) -> None:
        """Restart every ovs pod once for this ``mark``."""
        for name in OVS:
            try:
                self.cluster.source.get(DAEMONSETS, self.cluster.namespace, name)
            except NotFound:
                continue
            self._waiting.restart(DAEMONSETS, name, mark)

    def _wait(self, missing: Callable[[], str]) -> None:
        self._waiting.until(
            missing,
            tr("See kubectl describe and the events in {namespace}.", namespace=self.cluster.namespace),
        )


def has_ended(pod: KubeObject) -> bool:
    return pod.status.get("phase") in ("Succeeded", "Failed")


def files_volume(deployment: KubeObject) -> dict[str, Any]:
    """Return ovn-central's volume at /etc/ovn. Raises UsageError unless it is a directory of the node."""
    spec = deployment.spec["template"]["spec"]
    mounts = [m for c in spec.get("containers") or [] for m in c.get("volumeMounts") or []]
    name = next((m.get("name") for m in mounts if m.get("mountPath") == PLACE), None)
    volume = next((v for v in spec.get("volumes") or [] if name and v.get("name") == name), None)
    if volume is None or "hostPath" not in volume:
        raise UsageError(
            tr("{central} does not keep its databases in a directory of its nodes.", central=CENTRAL),
            tr("A control plane on volumes (single or hosted) is restored from a backup of the volume."),
        )
    return dict(volume)


def helper_body(deployment: KubeObject, node: str, name: str) -> JsonObject:
    """Return a pod with ovn-central's access to /etc/ovn and no more."""
    spec = deployment.spec["template"]["spec"]
    volume = files_volume(deployment)
    kept = ("priorityClassName", "serviceAccountName", "imagePullSecrets")
    body = pod_manifest(
        name,
        (spec.get("containers") or [{}])[0].get("image", ""),
        ("sleep", str(LIFE_SECONDS)),
        LIFE_SECONDS,
        container={
            "securityContext": {"runAsUser": 0},
            "volumeMounts": [{"name": volume["name"], "mountPath": PLACE}],
        },
        nodeName=node,
        hostNetwork=True,
        volumes=[volume],
        **{key: spec[key] for key in kept if spec.get(key)},
    )
    body["metadata"]["labels"] = {"app": HELPER_APP}
    return body
