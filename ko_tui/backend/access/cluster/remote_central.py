"""A cluster whose ovn-central runs in another cluster, as Kube-OVN's charts install it with ``installMode``.

Pods, nodes and Kube-OVN's objects are in the tenant cluster. Only ovn-central and its Services are in the management
cluster.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.access.cluster.object_cache import with_object_cache
from ko_tui.backend.access.cluster.pods import CENTRAL, LEADER_SERVICES
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    DEPLOYMENTS,
    ENDPOINT_SLICES,
    PODS,
    STATEFULSETS,
    ExecResult,
    Listing,
    PodRef,
    Resource,
    Source,
    check_login,
    check_server,
)
from ko_tui.errors import ClusterError, UsageError
from ko_tui.texts.i18n import tr

_CENTRAL_SELECTOR = f"app={CENTRAL}"
_SERVICE_LABEL = "kubernetes.io/service-name"


class RemoteCentralSource:
    """A Source that sends requests about ovn-central to ``management``, and all others to ``tenant``."""

    def __init__(self, tenant: Source, management: Source, namespace: str = "") -> None:
        self._tenant = with_object_cache(tenant)
        self._management = with_object_cache(management)
        self._given_namespace = namespace

    def __getattr__(self, name: str) -> Any:
        return getattr(self._tenant, name)

    @property
    def silent_for(self) -> float:
        return max(self._tenant.silent_for, self._management.silent_for)

    @property
    def busy_for(self) -> float:
        return max(getattr(source, "busy_for", 0.0) for source in (self._tenant, self._management))

    def check_server(self, since: float) -> None:
        check_server(self._tenant, since)

    def check_login(self) -> None:
        for source in (self._tenant, self._management):
            check_login(source)

    def list(self, resource: Resource, *, namespace: str | None = None, **options: Any) -> Listing:
        """List objects. A list across all namespaces covers only the tenant cluster."""
        if namespace is not None and (resource, options.get("label_selector")) == (PODS, _CENTRAL_SELECTOR):
            return self._management.list(PODS, namespace=self._central_namespace, **options)
        listing = self._tenant.list(resource, namespace=namespace, **options)
        if namespace is None or resource != ENDPOINT_SLICES:
            return listing
        slices = self._management.list(
            resource,
            namespace=self._central_namespace,
            label_selector=options.get("label_selector", ""),
            cancel=options.get("cancel"),
        ).items
        of_leaders = (item for item in slices if item.labels.get(_SERVICE_LABEL) in LEADER_SERVICES)
        return replace(listing, items=[*listing.items, *of_leaders])

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        if name == CENTRAL and resource in (DEPLOYMENTS, STATEFULSETS):
            return self._management.get(resource, self._central_namespace, name)
        return self._tenant.get(resource, namespace, name)

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:
        return self._source_of(pod).exec(pod, argv, **options)

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        return self._source_of(pod).logs(pod, **options)

    def patch(self, resource: Resource, namespace: str, name: str, body: Any, **options: Any) -> KubeObject:
        """Patch an object of the tenant cluster. Raises UsageError for ovn-central."""
        self._refuse_central(name)
        return self._tenant.patch(resource, namespace, name, body, **options)

    def delete(self, resource: Resource, namespace: str, name: str) -> None:
        """Delete an object of the tenant cluster. Raises UsageError for ovn-central."""
        self._refuse_central(name)
        self._tenant.delete(resource, namespace, name)

    def keep_current(self) -> None:
        self._management.keep_current()
        self._tenant.keep_current()

    def close(self) -> None:
        self._management.close()
        self._tenant.close()

    def _source_of(self, pod: PodRef) -> Source:
        return self._management if is_central(pod.name) else self._tenant

    def _refuse_central(self, name: str) -> None:
        if is_central(name):
            raise UsageError(
                tr("ovn-central runs in another cluster."),
                tr(
                    "Change it there: ko-tui --context {context} --allow-write ...",
                    context=self._management.info.label,
                ),
            )

    @cached_property
    def _central_namespace(self) -> str:
        """The namespace of ovn-central; of several, the given one or that of the context. Raises ClusterError."""
        if self._given_namespace:
            return self._given_namespace
        context = self._management.info
        pods = self._management.list(PODS, label_selector=_CENTRAL_SELECTOR).items
        namespaces = sorted({pod.namespace for pod in pods})
        if context.namespace in namespaces:
            return context.namespace
        if len(namespaces) == 1:
            return namespaces[0]
        if not namespaces:
            raise ClusterError(
                tr("Context {context} has no pod labelled app=ovn-central.", context=context.label),
                tr("Specify the context where ovn-central runs with --central-context."),
                title=tr("ovn-central not found"),
            )
        raise ClusterError(
            tr(
                "Context {context} has ovn-central in {count} namespaces: {namespaces}.",
                context=context.label,
                count=len(namespaces),
                namespaces=", ".join(namespaces),
            ),
            tr(
                "Select one: kubectl config set-context {context} --namespace=NAMESPACE",
                context=context.label,
            ),
            title=tr("ovn-central not found"),
        )


def is_central(name: str) -> bool:
    """Return whether a name is that of ovn-central or one of its pods."""
    return name == CENTRAL or name.startswith(f"{CENTRAL}-")
