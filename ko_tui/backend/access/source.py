"""The interface of any cluster, live or saved: objects, exec, logs, and their errors.

All calls block and are thread-safe. Never make them from the event loop of a screen.
"""

import re
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Literal, Protocol, TypedDict, Unpack

from msgspec import Struct

from ko_tui.errors import ClusterError, KoError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import pause
lazy from ko_tui.backend.access.objects import KubeObject

JsonObject = dict[str, Any]

MAX_LOG_BYTES = 4 << 20  # of one request


class Resource(Struct, frozen=True):
    """A kind of object in the API, such as ``Resource("", "v1", "pods")``."""

    group: str
    version: str
    plural: str
    namespaced: bool = True

    @property
    def path(self) -> str:
        """``/api/v1`` or ``/apis/<group>/<version>``."""
        return f"/apis/{self.group}/{self.version}" if self.group else f"/api/{self.version}"


class PodRef(Struct, frozen=True):
    """A container of a pod, as the target of an exec."""

    namespace: str
    name: str
    container: str = ""

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"

    def __str__(self) -> str:
        return self.key + (f"[{self.container}]" if self.container else "")


def program_name(argv: Sequence[str]) -> str:
    """Return the program of a command, without the wrappers ``timeout`` and ``nsenter``; "" for an empty one."""
    if argv and argv[0] == "timeout":
        argv = [argument for argument in argv[1:] if not re.match(r"-|[\d.]+$|nsenter$", argument)]
    return argv[0] if argv else ""


class Listing(Struct, frozen=True):
    """All objects of one kind.

    ``complete`` is False if a page could not be read, and ``reason`` is then the cause. Always show that to the user.
    """

    items: "Sequence[KubeObject]"
    resource_version: str = ""
    complete: bool = True
    reason: str = ""


class WatchEvent(Struct, frozen=True):
    """An event of a watch: one of the API's own, or one of these.

    - RESYNC: the server no longer has the history, so the kind must be listed again.
    - LOST: the connection failed with ``error``, and is retried in ``retry`` seconds.
    - BACK: the connection works again. The changes since LOST follow.
    """

    type: Literal["ADDED", "MODIFIED", "DELETED", "BOOKMARK", "RESYNC", "LOST", "BACK"]
    object: "KubeObject | None"
    resource_version: str = ""
    error: KoError | None = None
    retry: float = 0.0


class ExecResult(Struct, frozen=True):
    """The result of a remote command that ended with an exit status.

    ``stdout`` and ``stderr`` are empty if a callback got them. ``duration_ms`` is the time from request to status.
    """

    stdout: bytes
    stderr: bytes
    exit_code: int
    duration_ms: float


class Cancel:
    """A flag that ends an exec, a watch or a list from another thread."""

    def __init__(self) -> None:
        self._event = threading.Event()
        self._lock = threading.Lock()
        self._callbacks: list[Callable[[], None]] = []

    def cancel(self) -> None:
        """Set the flag and run the callbacks."""
        with self._lock:
            if self._event.is_set():
                return
            self._event.set()
            callbacks = self._callbacks
            self._callbacks = []
        for callback in callbacks:
            callback()

    @property
    def cancelled(self) -> bool:
        return self._event.is_set()

    def wait(self, seconds: float) -> bool:
        """Wait at most ``seconds``. Return True if cancelled."""
        return pause(seconds, self._event)

    def on_cancel(self, callback: Callable[[], None]) -> None:
        """Run ``callback`` once on cancellation, or now if that has already happened."""
        with self._lock:
            if not self._event.is_set():
                self._callbacks.append(callback)
                return
        callback()


class ExecError(ClusterError):
    """An exec that ended without an exit status.

    ``stdout`` and ``stderr`` have its partial output. ``begun`` is whether the command had started.
    """

    title = N_("The command in the pod did not finish")

    begun = True

    def __init__(
        self,
        what: str,
        next_step: str = "",
        *,
        stdout: bytes = b"",
        stderr: bytes = b"",
        title: str = "",
        begun: bool | None = None,
    ) -> None:
        super().__init__(what, next_step, title=title)
        self.stdout = stdout
        self.stderr = stderr
        if begun is not None:
            self.begun = begun


class ExecTimeoutError(ExecError):
    """The deadline passed. ``begun`` is False if the node's kubelet did not complete the handshake."""

    title = N_("The command timed out")
    seconds = 0.0  # the limit, if the command ran until then

    @property
    def is_transient(self) -> bool:
        return not self.begun  # a command that ran into its deadline would load the cluster again


def more_time_advice(seconds: float) -> str:
    """Return the next step for a request or command that took longer than ``seconds``."""
    return tr("To wait longer, use --request-timeout {seconds:.0f}s.", seconds=max(30, 2 * seconds))


def command_timeout(pod: PodRef, argv: Sequence[str], seconds: float) -> ExecTimeoutError:
    """Return the error for a command that ran until its limit."""
    problem = tr(
        "{program} in {pod} did not finish within {timeout:g} s (--request-timeout).",
        program=program_name(argv),
        pod=pod,
        timeout=seconds,
    )
    error = ExecTimeoutError(problem, more_time_advice(seconds))
    error.seconds = seconds
    return error


class ExecInterruptedError(ExecError):
    """The stream ended before the status arrived: the output may be cut short."""

    title = N_("The connection to the pod was lost")

    @property
    def is_transient(self) -> bool:
        return True


class ExecCancelledError(ExecError):
    """The caller cancelled it."""

    title = N_("Cancelled")

    begun = False


class ExecOutputLimitError(ExecError):
    """The command printed more than ``max_output``."""

    title = N_("The output exceeds the size limit")


class ProgramStartError(ExecError):
    """The container runtime could not start the program (not found, not executable)."""

    title = N_("The program could not be started")


class ContainerNotFoundError(ExecError):
    """The pod or container does not exist or is not running."""

    title = N_("No such pod or container")


class UnauthorizedError(ClusterError):
    """401: the credentials are missing, wrong or expired."""

    title = N_("The API server rejected these credentials")


class LoginError(UnauthorizedError):
    """Credentials could not be obtained or renewed, so the request was not sent."""

    title = N_("The login failed")


class ForbiddenError(ClusterError):
    """403: the user may not do this. ``what`` has the server's message."""

    title = N_("Not allowed by the cluster's RBAC")


class NotInProfileError(ForbiddenError):
    """The admission policy of ``ko-tui rbac`` does not admit this command."""


class NotFoundError(ClusterError):
    """404: no such object, or this cluster does not have this kind."""

    title = N_("Not found")


class UnknownNameError(NotFoundError):
    """The user named an object that does not exist. Its exit status is that of a usage error."""

    exit_code = 2


class ApiUnavailableError(ClusterError):
    """The API server cannot be reached, or returned 5xx."""

    title = N_("The API server cannot be reached")

    @property
    def is_transient(self) -> bool:
        return True


class PodUnreachableError(ApiUnavailableError):
    """The API server could not reach the pod. The command did not run, and the pod may be healthy."""

    title = N_("The command did not reach the pod")


class ProxyRefusalError(PodUnreachableError):
    """A proxy in front of the API server refused the URL of an exec, by its content or its length."""


def wrapper_error(status: int, message: str) -> ExecError:
    """Return the error for a program that timeout, nsenter or sh did not find, or a namespace that was not entered."""
    if status in (126, 127):
        return ProgramStartError(message, tr("The image of this container may not have the program."))
    return ExecError(message, title=tr("Cannot enter the pod's network namespace"))


def check_login(source: object) -> None:
    """Raise UnauthorizedError if the login of a source is not valid. A saved cluster has none."""
    if check := getattr(source, "check_login", None):
        check()


def check_server(source: object, since: float) -> None:
    """Raise KoError if the API server of a source fails now, or has refused a connection after a time."""
    if check := getattr(source, "check_server", None):
        check(since)


def is_inconclusive(error: KoError) -> bool:
    """Return whether a failed exec proves nothing about the programs in its pod.

    A stream can break or stall anywhere on its path. Only a container that is not running is conclusive.
    """
    return isinstance(
        error,
        (
            ApiUnavailableError,
            SnapshotError,
            NotInSnapshotError,
            ForbiddenError,
            UnauthorizedError,
            ExecError,
        ),
    ) and not isinstance(error, ContainerNotFoundError)


def advice_for_inconclusive(error: KoError) -> str:
    """Return the next step for an inconclusive exec error; "" for any other error."""
    if not is_inconclusive(error):
        return ""
    if isinstance(error, ExecInterruptedError):
        return tr(
            "Check whether a proxy or load balancer in front of the API server closes WebSocket connections."
        )
    return error.next_step or tr("Try again in a moment.")


class SnapshotError(KoError):
    """The file is not a snapshot, is damaged, or fails a safety check."""

    title = N_("The snapshot cannot be read")

    exit_code = 2


class NotInSnapshotError(ClusterError):
    """A saved cluster does not contain the requested data."""

    title = N_("Not in this snapshot")


class RequestCancelledError(ClusterError):
    """The call was cancelled or the source was closed."""

    title = N_("Cancelled")


OnBytes = Callable[[bytes], None]


class SelectorOptions(TypedDict, total=False):
    """What a list or a watch selects. Without a ``namespace``, or with None, it covers all namespaces."""

    namespace: str | None
    label_selector: str
    field_selector: str


class ListOptions(SelectorOptions, total=False):
    """The options of a list.

    ``on_page`` may get the objects early, to show progress. An empty page means that the list restarts, and that the
    earlier pages must be discarded. With ``only_pages``, the result need not have the objects that ``on_page`` got.
    """

    cancel: Cancel | None
    on_page: "Callable[[Sequence[KubeObject]], None] | None"
    only_pages: bool


class ExecOptions(TypedDict, total=False):
    """The options of a command in a pod. Output that goes to a callback is not in the result.

    ``timeout`` is in seconds, 30 by default. More than ``max_output`` bytes, 256 MiB by default, end the command.
    """

    stdin: bytes  # its end is not signalled, so the command must be given its length
    timeout: float
    cancel: Cancel | None
    on_stdout: OnBytes | None
    on_stderr: OnBytes | None
    max_output: int


ALTERED_MATCH = "file.altered_match"


class FileWarning(Struct, frozen=True):
    """Why a database file may differ from what its cluster had. ``label`` is the short form, for the title line."""

    key: str
    label: str
    text: str


class SourceInfo(Struct, frozen=True):
    """The cluster and the user, for the title line and the audit log."""

    kind: Literal["live", "snapshot"]
    label: str  # context name, or file name
    cluster: str = ""
    server: str = ""
    user: str = ""
    namespace: str = ""  # that of the context, or "default"
    taken_at: str = ""  # ISO time of a snapshot
    warnings: tuple[FileWarning, ...] = ()


class Source(Protocol):
    """A cluster, live or saved. Its methods raise only subclasses of :class:`KoError`."""

    @property
    def info(self) -> SourceInfo: ...

    @property
    def clock_ahead(self) -> float:
        """Seconds by which the server's clock was ahead of the local one in its last response; 0 if they agree."""
        ...

    @property
    def silent_for(self) -> float:
        """Seconds since the server last sent data while requests are waiting; 0 if none is waiting."""
        ...

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        """Return the objects of a kind. Raises NotFoundError if the cluster does not have that kind."""
        ...

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """Return one object. ``namespace`` is "" for a cluster-scoped kind. Raises NotFoundError."""
        ...

    def watch(
        self,
        resource: Resource,
        *,
        resource_version: str = "",
        cancel: Cancel | None = None,
        **selection: Unpack[SelectorOptions],
    ) -> Iterator[WatchEvent]:
        """Yield the changes since ``resource_version`` until cancelled, and reconnect with back-off."""
        ...

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        """Run ``argv`` (never a shell) in a container. A non-zero exit status is a result, not an error."""
        ...

    def logs(
        self,
        pod: PodRef,
        *,
        tail: int = 200,
        timestamps: bool = False,
        previous: bool = False,
        timeout: float | None = None,
    ) -> bytes:
        """Return the last ``tail`` lines of a container's log, or that of its ``previous`` run.

        ``timestamps`` prefixes each line with its RFC 3339 time. ``timeout`` is the seconds to wait for data.
        The end is cut off after MAX_LOG_BYTES.
        """
        ...

    def create(self, resource: Resource, namespace: str, body: JsonObject) -> KubeObject: ...

    def patch(
        self, resource: Resource, namespace: str, name: str, body: JsonObject, *, subresource: str = ""
    ) -> KubeObject:
        """Apply a merge patch (``application/merge-patch+json``), and return the new object."""
        ...

    def delete(self, resource: Resource, namespace: str, name: str) -> None: ...

    def may(self, verb: str, resource: Resource, *, namespace: str = "", subresource: str = "") -> bool:
        """Return whether the user has a permission (SelfSubjectAccessReview). A snapshot allows only reading."""
        ...

    def close(self) -> None: ...


# The kinds of object that ko-tui reads (kube-ovn pkg/apis/kubeovn/v1, Kubernetes API reference).
PODS = Resource("", "v1", "pods")
NODES = Resource("", "v1", "nodes", namespaced=False)
NAMESPACES = Resource("", "v1", "namespaces", namespaced=False)
SERVICES = Resource("", "v1", "services")
EVENTS = Resource("", "v1", "events")
DEPLOYMENTS = Resource("apps", "v1", "deployments")
DAEMONSETS = Resource("apps", "v1", "daemonsets")
STATEFULSETS = Resource("apps", "v1", "statefulsets")
ENDPOINT_SLICES = Resource("discovery.k8s.io", "v1", "endpointslices")
LEASES = Resource("coordination.k8s.io", "v1", "leases")
NETWORK_POLICIES = Resource("networking.k8s.io", "v1", "networkpolicies")
CLUSTER_ROLE_BINDINGS = Resource("rbac.authorization.k8s.io", "v1", "clusterrolebindings", False)
CRDS = Resource("apiextensions.k8s.io", "v1", "customresourcedefinitions", namespaced=False)
NET_ATTACH_DEFS = Resource("k8s.cni.cncf.io", "v1", "network-attachment-definitions")
VMS = Resource("kubevirt.io", "v1", "virtualmachines")
VMIS = Resource("kubevirt.io", "v1", "virtualmachineinstances")


def kube_ovn(plural: str, *, namespaced: bool = False) -> Resource:
    """Return a resource of kubeovn.io/v1."""
    return Resource("kubeovn.io", "v1", plural, namespaced)


SUBNETS = kube_ovn("subnets")
VPCS = kube_ovn("vpcs")
SECURITY_GROUPS = kube_ovn("security-groups")
