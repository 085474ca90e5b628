"""A live cluster: the API server of one context as a source.

Opening reads the kubeconfig only; the first request connects. Nothing here loads the Kubernetes client or the
network libraries before they are needed, so that a screen can paint first.
"""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Unpack
from urllib.parse import quote

from msgspec import Struct

from ko_tui.backend.kube.kubeconfig import ConfigEntry, ContextConfig, Impersonation, load_kubeconfig
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    Cancel,
    ExecCancelledError,
    ExecOptions,
    ExecResult,
    ExecTimeoutError,
    JsonObject,
    Listing,
    ListOptions,
    PodRef,
    Resource,
    SourceInfo,
    WatchEvent,
)
from ko_tui.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.kube.exec import ExecTiming
    from ko_tui.backend.kube.http import ApiClient
    from ko_tui.backend.kube.lists import Backoff


MAY_AGE_S = 60.0
# Short commands share 16 places and four in one pod: a hung server of ovn-central takes up to two, and the other
# servers in that pod must still be asked. Long ones (captures, watches of a log) have places of their
# own, so that they cannot keep the short ones out.
SHORT_EXECS = 16
SHORT_PER_POD = 4
LONG_EXECS = 32
LONG_PER_POD = 4
LONG_S = 120.0
ACCESS_REVIEWS = Resource("authorization.k8s.io", "v1", "selfsubjectaccessreviews", namespaced=False)


def open_live(
    kubeconfig: str | None = None,
    context: str | None = None,
    impersonate: Impersonation | None = None,
    *,
    environment: Mapping[str, str] | None = None,
) -> LiveSource:
    """Return the cluster of a context. Raises KubeconfigError; no connection is made yet.

    ``environment`` stands for ``os.environ``.
    """
    target = load_kubeconfig(kubeconfig, environment).target(context, impersonate)

    def user_now() -> ConfigEntry:
        return load_kubeconfig(kubeconfig, environment).target(target.context).user

    return LiveSource(target, environment=environment, user_now=user_now)


class LiveSource(Struct, eq=False, dict=True):
    """See :class:`ko_tui.backend.source.interface.Source`. Safe to use from any number of threads.

    Lists and watches of pods hold the parts of ``spec`` and ``status`` that ko-tui reads; ``get`` gives all.
    """

    _target: ContextConfig
    environment: Mapping[str, str] | None = None
    timing: ExecTiming | None = None
    pace: Backoff | None = None
    user_now: Callable[[], ConfigEntry] | None = None

    def __post_init__(self) -> None:
        from ko_tui.backend.kube.limiter import ConcurrencyLimiter

        self._lock = threading.Lock()
        self._rest_or_none: ApiClient | None = None
        self._closed = False
        self._short = ConcurrencyLimiter(SHORT_EXECS, SHORT_PER_POD)
        self._long = ConcurrencyLimiter(LONG_EXECS, LONG_PER_POD)
        self._silent: dict[str, tuple[float, str]] = {}  # pod -> when and why it last began no command
        self._may: dict[tuple[str, ...], tuple[float, bool]] = {}
        target = self._target
        person = self._target.impersonate
        self._info = SourceInfo(
            "live",
            target.context,
            target.cluster_name,
            # Shown, logged and saved without user:password.
            re.sub(r"^([\w+.-]+://)?[^/?#]*@", r"\1", target.server),
            person.user if person else target.user_name,
            target.namespace,
        )

    @property
    def info(self) -> SourceInfo:
        return self._info

    @property
    def clock_ahead(self) -> float:
        rest = self._rest_or_none
        return rest.clock_ahead if rest is not None else 0.0

    @property
    def silent_for(self) -> float:
        rest = self._rest_or_none
        return rest.silence.seconds if rest is not None else 0.0

    def list(self, resource: Resource, **options: Unpack[ListOptions]) -> Listing:
        from ko_tui.backend.kube.lists import list_all

        return list_all(self._rest, resource, **options)

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        from ko_tui.backend.kube.lists import read_object

        what = f"get {resource.plural}"
        return read_object(self._rest.call("GET", self._path(resource, namespace, name), what=what), what)

    def watch(
        self, resource: Resource, *, resource_version: str = "", cancel: Cancel | None = None
    ) -> Iterator[WatchEvent]:
        from ko_tui.backend.kube.lists import Backoff, watch

        return watch(self._rest, resource, resource_version, cancel, self.pace or Backoff())

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Unpack[ExecOptions]) -> ExecResult:
        """See the interface. ``timeout`` starts when the command gets its place among those under way.

        Cancelling closes the stream at once.
        """
        from ko_tui.backend.kube.exec import ExecTiming, Request, not_begun, run

        request = Request(pod, argv, **options)
        gate = self._long if request.timeout > LONG_S else self._short
        key = f"{pod.namespace}/{pod.name}"
        since = time.monotonic()
        with self._rest.abort(request.cancel) as abort, gate.use(key, abort) as entered:
            if not entered:
                raise ExecCancelledError(tr("It was cancelled before it began."))
            silent = self._silent.get(key)
            if silent is not None and silent[0] >= since:
                # Who has waited for a place behind one that was never begun need not find out again.
                raise not_begun(silent[1])
            try:
                return run(self._rest, request, abort, self.timing or ExecTiming())
            except ExecTimeoutError as error:
                if not error.begun:
                    self._silent[key] = (time.monotonic(), error.what)
                raise

    def logs(self, pod: PodRef, *, tail: int = 200, timestamps: bool = False) -> bytes:
        from ko_tui.backend.source import PODS

        query = {"tailLines": str(tail), "timestamps": str(timestamps).lower()}
        if pod.container:
            query["container"] = pod.container
        path = self._path(PODS, pod.namespace, pod.name) + "/log"
        return self._rest.call("GET", path, query, accept="*/*", what=f"log of {pod}")

    def create(self, resource: Resource, namespace: str, body: JsonObject) -> KubeObject:
        from ko_tui.backend.kube.lists import collection, read_object

        what = f"create {resource.plural}"
        content = self._rest.call("POST", collection(resource, namespace), body=body, what=what)
        return read_object(content, what)

    def patch(
        self, resource: Resource, namespace: str, name: str, body: JsonObject, *, subresource: str = ""
    ) -> KubeObject:
        from ko_tui.backend.kube.lists import read_object

        what = f"patch {resource.plural}"
        path = self._path(resource, namespace, name) + (f"/{subresource}" if subresource else "")
        content = self._rest.call(
            "PATCH", path, body=body, content_type="application/merge-patch+json", what=what
        )
        return read_object(content, what)

    def check(self, resource: Resource, namespace: str, name: str, body: JsonObject) -> None:
        path = self._path(resource, namespace, name)
        query = {"fieldManager": "ko-tui", "force": "true"}
        kind = "application/apply-patch+yaml"
        what = f"check {resource.plural}"
        self._rest.call("PATCH", path, query | {"dryRun": "All"}, body=body, content_type=kind, what=what)

    def delete(self, resource: Resource, namespace: str, name: str) -> None:
        self._rest.call("DELETE", self._path(resource, namespace, name), what=f"delete {resource.plural}")

    def may(self, verb: str, resource: Resource, *, namespace: str = "", subresource: str = "") -> bool:
        key = (verb, resource.group, resource.plural, namespace, subresource)
        with self._lock:
            known = self._may.get(key)
        if known is not None and time.monotonic() - known[0] < MAY_AGE_S:
            return known[1]
        attributes: dict[str, Any] = {
            "verb": verb,
            "group": resource.group,
            "version": resource.version,
            "resource": resource.plural,
            "subresource": subresource,
            "namespace": namespace,
        }
        body = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {k: v for k, v in attributes.items() if v}},
        }
        allowed = self.create(ACCESS_REVIEWS, "", body).status.get("allowed") is True
        with self._lock:
            self._may[key] = (time.monotonic(), allowed)
        return allowed

    def close(self) -> None:
        """End all calls under way at once; later calls fail."""
        with self._lock:
            self._closed = True
            rest = self._rest_or_none
        if rest is not None:
            rest.close()

    @property
    def _rest(self) -> ApiClient:
        with self._lock:
            if self._rest_or_none is None:
                from ko_tui.backend.kube.credentials import credentials_for
                from ko_tui.backend.kube.http import ApiClient

                credentials = credentials_for(self._target, self.user_now)
                self._rest_or_none = ApiClient(self._target, credentials, environment=self.environment)
                if self._closed:
                    self._rest_or_none.close()
            return self._rest_or_none

    @staticmethod
    def _path(resource: Resource, namespace: str, name: str) -> str:
        from ko_tui.backend.kube.lists import collection

        return f"{collection(resource, namespace)}/{quote(name, safe='')}"
