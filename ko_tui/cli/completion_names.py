"""The names that shell completion offers. Objects are listed for one namespace at a time, and no command runs."""

import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, suppress

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.access.source import NAMESPACES, NODES, PODS, Resource
from ko_tui.backend.model.names.syntax import KINDS_BY_ALIAS, VM_KINDS, kind_of
from ko_tui.errors import KoError
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.kinds.registry import KINDS
lazy from ko_tui.backend.access.session import open_session

NameReader = Callable[[SessionOptions, str], Iterable[str]]

_PLAIN_NAME = regex(r"(?a)\w[\w.:@/-]*")


def read_names(read: NameReader, options: SessionOptions, prefix: str, timeout: float = 5.0) -> list[str]:
    """Return the names that arrive within ``timeout`` seconds, except those that a shell could interpret."""
    names: list[str] = []

    def collect() -> None:
        with suppress(KoError):  # there is no place for a message, and the command itself reports the error
            names.extend(read(options, prefix))

    thread = threading.Thread(target=collect, daemon=True)
    thread.start()
    thread.join(timeout)
    return list(filter(_PLAIN_NAME.fullmatch, names))


def contexts(options: SessionOptions, prefix: str) -> Iterable[str]:
    """Return the contexts of the kubeconfig."""
    return load_kubeconfig(options.kubeconfig or None).contexts


def namespaces(options: SessionOptions, prefix: str) -> list[str]:
    """Return the names of all namespaces."""
    with _open(options) as cluster:
        return _names(cluster, NAMESPACES)


def nodes(options: SessionOptions, prefix: str) -> list[str]:
    """Return the names of all nodes."""
    with _open(options) as cluster:
        return _names(cluster, NODES)


def endpoints(options: SessionOptions, prefix: str) -> Iterator[str]:
    """Yield the completions of ``[KIND/][NAMESPACE/]NAME`` up to the next slash."""
    path = prefix.split("/")[:-1]
    with _open(options) as cluster:
        yield from ("/".join([*path, name]) for name in _next_parts(cluster, path))


def _next_parts(cluster: Cluster, path: list[str]) -> Iterator[str]:
    name = kind_of(path[0]) if path else ""
    kind = KINDS.get(VM_KINDS[0] if name in VM_KINDS else name)
    if not path:
        yield from ("svc/", "node/", "deploy/", "sts/", "ds/")
    if not path or (len(path) == 1 and path[0] not in KINDS_BY_ALIAS):  # a namespace can be named like a kind
        yield from _objects(cluster, PODS, "".join(path))
    if kind:
        yield from _objects(cluster, kind.resource, "".join(path[1:2]))


def _objects(cluster: Cluster, resource: Resource, namespace: str) -> Iterator[str]:
    """Yield the names in a namespace. For "", yield those in the default one, and then the namespaces."""
    yield from _names(
        cluster, resource, (namespace or cluster.default_namespace) if resource.namespaced else None
    )
    if resource.namespaced and not namespace:
        yield from (f"{name}/" for name in _names(cluster, NAMESPACES))


def _open(options: SessionOptions) -> closing[Cluster]:
    return closing(open_session(options))


def _names(cluster: Cluster, resource: Resource, namespace: str | None = None) -> list[str]:
    return [item.name for item in cluster.source.list(resource, namespace=namespace).items]
