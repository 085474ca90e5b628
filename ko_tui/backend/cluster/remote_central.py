"""A cluster whose ovn-central runs in another one, as Kube-OVN's charts install it with ``installMode``.

The pods, nodes and Kube-OVN objects are the tenant cluster's; only ovn-central, its Services and its commands are the
management cluster's.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    DEPLOYMENTS,
    ENDPOINT_SLICES,
    PODS,
    ExecResult,
    Listing,
    PodRef,
    Resource,
    Source,
)
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import tr

_PODS = f"app={CENTRAL}"


class RemoteCentralSource:
    """The source ``own``, with ovn-central from the source ``central``. What is not defined here is ``own``'s."""

    def __init__(self, own: Source, central: Source) -> None:
        self._own = own
        self._central = central
        self._namespace = ""

    def __getattr__(self, name: str) -> Any:
        return getattr(self._own, name)

    @property
    def silent_for(self) -> float:
        """See Source.silent_for."""
        return max(self._own.silent_for, self._central.silent_for)

    def list(self, resource: Resource, *, namespace: str | None = None, **options: Any) -> Listing:
        """See Source.list. Without a namespace everything is the tenant cluster's."""
        if namespace is not None and (resource, options.get("label_selector")) == (PODS, _PODS):
            return self._central.list(PODS, namespace=self._where(), **options)
        listing = self._own.list(resource, namespace=namespace, **options)
        if namespace is None or resource != ENDPOINT_SLICES:
            return listing
        slices = self._central.list(resource, namespace=self._where(), cancel=options.get("cancel")).items
        return replace(listing, items=[*listing.items, *slices])

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        """See Source.get."""
        if (resource, name) == (DEPLOYMENTS, CENTRAL):
            return self._central.get(resource, self._where(), name)
        return self._own.get(resource, namespace, name)

    def exec(self, pod: PodRef, argv: Sequence[str], **options: Any) -> ExecResult:
        """See Source.exec."""
        return self._of(pod).exec(pod, argv, **options)

    def logs(self, pod: PodRef, **options: Any) -> bytes:
        """See Source.logs."""
        return self._of(pod).logs(pod, **options)

    def patch(self, resource: Resource, namespace: str, name: str, body: Any, **options: Any) -> KubeObject:
        """See Source.patch. Raises UsageError for ovn-central."""
        self._check(name)
        return self._own.patch(resource, namespace, name, body, **options)

    def delete(self, resource: Resource, namespace: str, name: str) -> None:
        """See Source.delete. Raises UsageError for ovn-central."""
        self._check(name)
        self._own.delete(resource, namespace, name)

    def close(self) -> None:
        """Close both connections."""
        self._central.close()
        self._own.close()

    def _of(self, pod: PodRef) -> Source:
        return self._central if is_central(pod.name) else self._own

    def _check(self, name: str) -> None:
        if is_central(name):
            context = self._central.info.label
            raise UsageError(
                tr("ovn-central runs in another cluster."),
                tr("Change it there: ko-tui --context {context} --allow-write ...", context=context),
            )

    def _where(self) -> str:
        """Return ovn-central's namespace: the context's own if it is there. Raises ClusterError."""
        if not self._namespace:
            context = self._central.info
            pods = self._central.list(PODS, label_selector=_PODS).items
            namespaces = sorted({pod.namespace for pod in pods})
            if context.namespace in namespaces:
                namespaces = [context.namespace]
            if len(namespaces) != 1:
                raise ClusterError(
                    tr("Context {context} has ovn-central in {count} namespaces: {namespaces}.")
                    if namespaces
                    else tr("Context {context} has no pod labelled app=ovn-central."),
                    tr("Select one: kubectl config set-context {context} --namespace=NAMESPACE")
                    if namespaces
                    else tr("Name the context where ovn-central runs with --central-context."),
                    title=tr("ovn-central not found"),
                    context=context.label,
                    count=len(namespaces),
                    namespaces=", ".join(namespaces),
                )
            self._namespace = namespaces[0]
        return self._namespace


def is_central(name: str) -> bool:
    """Return whether a pod or workload is ovn-central, by its name."""
    return name == CENTRAL or name.startswith(f"{CENTRAL}-")
