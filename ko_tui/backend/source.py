"""The interface of any cluster, live or saved: objects, exec, logs, and their errors.

All calls block and are safe to make from several threads, but never from the event loop of the screen.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Literal, Protocol, TypedDict, Unpack

from msgspec import Struct

from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr

if TYPE_CHECKING:
    from ko_tui.backend.objects import KubeObject


JsonObject = dict[str, Any]


class Resource(Struct, frozen=True):
    """A kind of object as the API names it: ``Resource("", "v1", "pods")`` is the core pods."""

    group: str
    version: str
    plural: str
    namespaced: bool = True

    @property
    def path(self) -> str:
        """``/api/v1`` or ``/apis/<group>/<version>``."""
        return f"/apis/{self.group}/{self.version}" if self.group else f"/api/{self.version}"


class PodRef(Struct, frozen=True):
    """A container of a pod: where an exec goes."""

    namespace: str
    name: str
    container: str = ""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" + (f"[{self.container}]" if self.container else "")


def program_name(argv: Sequence[str]) -> str:
    """Return the program of a command: its first word, or the one behind ``timeout`` and ``nsenter``; "" for none."""
    words = list(argv)
    if words and words[0] == "timeout":
        words = [w for w in words[1:] if not re.match(r"-|[\d.]+$|nsenter$", w)]
    return words[0] if words else ""


class Listing(Struct, frozen=True):
    """All objects of one kind.

    ``complete`` is False when a page could not be had; ``reason`` then says why. Partial answers are shown
    as such, never as whole.
    """

    items: Sequence[KubeObject]
    resource_version: str = ""
    complete: bool = True
    reason: str = ""


class WatchEvent(Struct, frozen=True):
    """One change. ``type`` is ADDED, MODIFIED, DELETED, BOOKMARK, or RESYNC (list again: history is gone).

    LOST says that the connection failed (``error``) and is tried again after ``retry`` seconds; BACK that it holds
    again. Nothing is missed in between: what happened meanwhile comes after BACK.
    """

    type: Literal["ADDED", "MODIFIED", "DELETED", "BOOKMARK", "RESYNC", "LOST", "BACK"]
    object: KubeObject | None
    resource_version: str = ""
    error: KoError | None = None
    retry: float = 0.0


class ExecResult(Struct, frozen=True):
    """A remote command that ran to its end and whose status arrived.

    ``stdout`` and ``stderr`` are bytes as they came, empty when the caller took them by callback.
    ``duration_ms`` is from request to status.
    """

    stdout: bytes
    stderr: bytes
    exit_code: int
    duration_ms: float


class Cancel:
    """A flag that ends an exec, a watch or a list from another thread.

    Callbacks added with :meth:`on_cancel` run once, at once if already cancelled.
    """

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
        """Wait at most ``seconds``; True when cancelled."""
        return self._event.wait(seconds)

    def on_cancel(self, callback: Callable[[], None]) -> None:
        with self._lock:
            if not self._event.is_set():
                self._callbacks.append(callback)
                return
        callback()


class ExecError(ClusterError):
    """An exec without a trustworthy end. ``stdout`` and ``stderr`` hold what came: partial, never shown as whole."""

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
        **values: object,
    ) -> None:
        super().__init__(what, next_step, title=title, exit_code=None, **values)
        self.stdout = stdout
        self.stderr = stderr
        if begun is not None:
            self.begun = begun


class ExecTimeoutError(ExecError):
    """The deadline passed. ``begun`` is False when the handshake was not answered: the node's kubelet is silent."""

    title = N_("The command took too long")

    @property
    def is_transient(self) -> bool:
        return not self.begun  # a command that ran into its deadline would load the cluster again


class ExecInterruptedError(ExecError):
    """The stream ended before the status arrived: the output may be cut short."""

    title = N_("The connection to the pod was cut")

    @property
    def is_transient(self) -> bool:
        return True


class ExecCancelledError(ExecError):
    """The caller cancelled it. ``begun`` says whether the command had started."""

    title = N_("Cancelled")

    begun = False


class ExecOutputLimitError(ExecError):
    """More output than the caller allowed."""

    title = N_("The output is larger than allowed")


class ProgramStartError(ExecError):
    """The container runtime could not start the program (not found, not executable)."""

    title = N_("The program could not be started")


class ContainerNotFoundError(ExecError):
    """The pod or container does not exist or is not running."""

    title = N_("No such pod or container")


class UnauthorizedError(ClusterError):
    """401: the credentials are missing, wrong or expired."""

    title = N_("The API server does not accept these credentials")


class ForbiddenError(ClusterError):
    """403: the user may not do this; the server's own words are in ``what``."""

    title = N_("Not allowed by the cluster's RBAC")


class NotFoundError(ClusterError):
    """404: no such object, or this cluster does not have this kind."""

    title = N_("Not found")


class ApiUnavailableError(ClusterError):
    """The API server cannot be reached, or answered 5xx."""

    title = N_("The API server cannot be reached")

    @property
    def is_transient(self) -> bool:
        return True


class PodUnreachableError(ApiUnavailableError):
    """The API server could not bring a command to its pod: nothing was run, and the pod may be well."""

    title = N_("The command did not reach the pod")


def is_inconclusive(error: KoError) -> bool:
    """Return whether a failed exec proves nothing about the programs in its pod. Only that its container does not run
    proves something: a stream that ends, or goes silent, may be the fault of all that it passes."""
    return isinstance(
        error, (ApiUnavailableError, NotInSnapshotError, ForbiddenError, UnauthorizedError, ExecError)
    ) and not isinstance(error, ContainerNotFoundError)


def advice_for_inconclusive(error: KoError) -> str:
    """Return what to do about an exec error that proves nothing about its pod; "" for any other error."""
    if not is_inconclusive(error):
        return ""
    if isinstance(error, ExecInterruptedError):
        return tr(
            "Check whether a proxy or load balancer in front of the API server cuts WebSocket connections."
        )
    return error.next_step or tr("Try again in a moment.")


class NotInSnapshotError(ClusterError):
    """A saved cluster does not hold this answer."""

    title = N_("Not in this snapshot")


class RequestCancelledError(ClusterError):
    """The call was cancelled or the source was closed."""

    title = N_("Cancelled")


OnBytes = Callable[[bytes], None]


class ListOptions(TypedDict, total=False):
    """Which objects are listed; without ``namespace``, or with None, those of all.

    With ``whole`` False they may be given to ``on_page`` alone, so that a large list is never held whole. An empty page
    then says that the list begins again, and what came before is not to be used.
    """

    namespace: str | None
    label_selector: str
    field_selector: str
    cancel: Cancel | None
    on_page: Callable[[Sequence[KubeObject]], None] | None
    whole: bool


class ExecOptions(TypedDict, total=False):
    """How a command runs in a pod: ``timeout`` in seconds for the whole, 30 by default; more than ``max_output`` bytes
    of output, 256 MiB by default, end it. Output that a callback gets is not in the result."""

    stdin: bytes
    timeout: float
    cancel: Cancel | None
    on_stdout: OnBytes | None
    on_stderr: OnBytes | None
    max_output: int


class SourceInfo(Struct, frozen=True):
    """The cluster and the user, for the header of every screen and the audit log."""

    kind: Literal["live", "snapshot"]
    label: str  # context name, or file name
    cluster: str = ""
    server: str = ""
    user: str = ""
    namespace: str = ""  # the context's own namespace ("default" when unset)
    taken_at: str = ""  # ISO time of a snapshot
    warning: str = ""  # why a saved cluster is incomplete


class Source(Protocol):
    """A cluster, live or saved. Every method raises :class:`KoError` kinds only."""

    @property
    def info(self) -> SourceInfo: ...

    @property
    def clock_ahead(self) -> float:
        """Seconds that its server's clock is ahead of this machine's, by its last answer; 0 when they agree."""
        ...

    @property
    def silent_for(self) -> float:
        """Seconds for which its server has left everybody who waits for an answer without a word; else 0."""
        ...

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        """Return the objects of a kind. Raises NotFoundError when the kind is unknown here."""
        ...

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """One object. ``namespace`` is "" for cluster scope."""
        ...

    def watch(
        self, resource: Resource, *, resource_version: str = "", cancel: Cancel | None = None
    ) -> Iterator[WatchEvent]:
        """Changes since ``resource_version``, reconnecting by itself with back-off; ends when cancelled."""
        ...

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        """Run ``argv`` (never a shell) in a container. A non-zero exit status is a result, not an error."""
        ...

    def logs(self, pod: PodRef, *, tail: int = 200, timestamps: bool = False) -> bytes:
        """The last ``tail`` lines of a container's log, with ``timestamps`` each behind its time (RFC 3339)."""
        ...

    def create(self, resource: Resource, namespace: str, body: JsonObject) -> KubeObject: ...

    def patch(
        self, resource: Resource, namespace: str, name: str, body: JsonObject, *, subresource: str = ""
    ) -> KubeObject:
        """A merge patch (``application/merge-patch+json``)."""
        ...

    def check(self, resource: Resource, namespace: str, name: str, body: JsonObject) -> None:
        """Let the server check a whole object, without saving it."""
        ...

    def delete(self, resource: Resource, namespace: str, name: str) -> None: ...

    def may(self, verb: str, resource: Resource, *, namespace: str = "", subresource: str = "") -> bool:
        """SelfSubjectAccessReview: may this user do that? On a snapshot: reading yes, the rest no."""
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
CRDS = Resource("apiextensions.k8s.io", "v1", "customresourcedefinitions", namespaced=False)
NET_ATTACH_DEFS = Resource("k8s.cni.cncf.io", "v1", "network-attachment-definitions")
VMIS = Resource("kubevirt.io", "v1", "virtualmachineinstances")

KUBERNETES_KINDS = (
    PODS, NODES, NAMESPACES, SERVICES, EVENTS, DEPLOYMENTS, DAEMONSETS, STATEFULSETS, ENDPOINT_SLICES, LEASES,
    NETWORK_POLICIES, NET_ATTACH_DEFS, VMIS,
)  # fmt: skip


def kube_ovn(plural: str) -> Resource:
    """A kind of group kubeovn.io/v1."""
    return Resource("kubeovn.io", "v1", plural, plural == "vpc-egress-gateways")


SUBNETS = kube_ovn("subnets")
VPCS = kube_ovn("vpcs")
SECURITY_GROUPS = kube_ovn("security-groups")

# Every kind of kubeovn.io that kubectl ko diagnose looks for (kube-ovn dist/images/kubectl-ko), and its plural.
_KUBE_OVN = """
Vpc vpcs, Subnet subnets, IP ips, Vip vips, IPPool ippools, Vlan vlans, ProviderNetwork provider-networks,
SecurityGroup security-groups, VpcNatGateway vpc-nat-gateways, VpcDns vpc-dnses, SwitchLBRule switch-lb-rules,
IptablesEIP iptables-eips, IptablesFIPRule iptables-fip-rules, IptablesSnatRule iptables-snat-rules,
IptablesDnatRule iptables-dnat-rules, OvnEip ovn-eips, OvnFip ovn-fips, OvnSnatRule ovn-snat-rules,
OvnDnatRule ovn-dnat-rules, QoSPolicy qos-policies, VpcEgressGateway vpc-egress-gateways
"""
KUBE_OVN_KINDS = {kind: kube_ovn(plural) for kind, plural in re.findall(r"(\w+) ([\w-]+)", _KUBE_OVN)}
