"""Pods and nodes that a text selects: one pod, a workload, labels, a namespace, all pods.

``prod/api-0``, ``prod/api`` (every pod of that Deployment, StatefulSet or DaemonSet), ``prod/role=client``, ``prod/*``,
``*/role=client``, ``*``, ``node//worker``, ``node//*``.
"""

from __future__ import annotations

import difflib
from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import IntEnum
from typing import Any, NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.label_selectors import parse_label_selector, selector_matches
from ko_tui.backend.objects import KubeObject, Metadata
from ko_tui.backend.source import PODS, Cancel, NotFoundError, NotInSnapshotError
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

ALL = "*"
NODES = "node//"
FORMS = tr("Write NAMESPACE/POD, NAMESPACE/WORKLOAD, NAMESPACE/LABEL=VALUE, NAMESPACE/* or node//NAME.")
_LABELS = regex(r"[=!()]")


Exactness = IntEnum("Exactness", ["ALL", "NAMESPACE", "LABELS", "WORKLOAD", "NAME"])
"""How exactly a text selects: where two select the same pod, the more exact one counts."""


class Selected(NamedTuple):
    exactness: Exactness
    endpoints: Sequence[Endpoint]


class Selection:
    """Selects among the endpoints of one inventory."""

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self.endpoints = cluster.inventory(cancel=cancel).endpoints
        self.pods = [end for end in self.endpoints if end.kind in ("pod", "vm") and _has_port(end)]
        self._nodes = [end for end in self.endpoints if end.kind == "node" and not end.traceable]
        self._by_namespace = dict(grouped(self.pods, lambda end: end.namespace))
        self._known: dict[str, Selected] = {}
        self._by_address = by_address(self.pods)

    def select(self, text: str) -> Selected:
        """Return what the text selects, at least one endpoint. Raises UsageError and ClusterError kinds."""
        if text not in self._known:
            self._known[text] = self._select(text.strip())
        return self._known[text]

    def workload_of(self, end: Endpoint) -> str:
        """Return the name of the workload that a pod belongs to, or its own."""
        return end.short_name if end.kind == "vm" else end.workload or end.short_name

    def workload_key(self, end: Endpoint) -> str:
        """Return ``NAMESPACE/WORKLOAD``, which selects the pods of that workload."""
        return f"{end.namespace}/{self.workload_of(end)}"

    def services(self, text: str) -> list[Endpoint]:
        """Return the Service ``NAMESPACE/NAME``, or with ``NAMESPACE/*`` each that has an address.

        Raises NotFoundError.
        """
        namespace, _, name = text.rpartition("/")
        namespace = namespace or "default"
        services = {e.name: e for e in self.endpoints if e.kind == "service" and e.namespace == namespace}
        chosen = [end for end in services.values() if name == end.name or (name == ALL and end.ips)]
        if not chosen:
            near = "".join(difflib.get_close_matches(name, services, 1, 0.65))
            step = (
                tr("Did you mean {near}?")
                if near
                else tr("Write svc/NAMESPACE/NAME; see kubectl get services -A.")
            )
            what = tr("Service {name!r} not found in namespace {namespace!r}.")
            raise NotFoundError(what, step, name=name, namespace=namespace, near=f"svc/{namespace}/{near}")
        if not chosen[0].ips:
            what = tr("{key} has no cluster IP: it is headless, or of type ExternalName.")
            raise NotFoundError(what, tr("Name its pods instead."), key=chosen[0].key)
        return chosen

    def pods_at(self, addresses: Iterable[str]) -> dict[str, Endpoint]:
        """Return address -> its pod. All are of one VPC, since several may have the same addresses."""
        found: dict[str, dict[str, Endpoint]] = {DEFAULT_VPC: {}}
        for ip in addresses:
            for end in self._by_address.get(ip, ()):
                found.setdefault(end.vpc, {})[ip] = end
        return max(found.values(), key=len)

    def matching(self, namespace: str, selector: Mapping[str, Any]) -> list[Endpoint]:
        """Return the pods of a namespace that a LabelSelector of Kubernetes selects."""
        among = self._by_namespace.get(namespace, ())
        pods = self._objects
        return [
            end
            for end in among
            if (pod := pods.get((namespace, end.name))) and selector_matches(selector, pod.labels)
        ]

    @property
    def _objects(self) -> Mapping[tuple[str, str], KubeObject]:
        """Return the labels of every pod, at most a minute old; none where only OVN's databases are known."""

        def ask() -> dict[tuple[str, str], KubeObject]:
            try:
                listed = self._cluster.source.list(PODS, cancel=self._cancel).items
            except NotInSnapshotError:
                return {}
            found = {}
            for pod in listed:  # without status and spec: a thousand whole ones take megabytes
                own = pod.metadata
                found[own.namespace, own.name] = KubeObject(
                    Metadata(own.name, own.namespace, labels=own.labels)
                )
            return found

        return self._cluster.cache.get("labels of pods", ask, max_age=60.0).value

    def _select(self, text: str) -> Selected:
        if text == ALL:
            found = Selected(Exactness.ALL, self.pods)
            return _some(found, tr("This cluster has no pod with a logical port."), "")
        if text.startswith(NODES):
            name = text.removeprefix(NODES)
            exactness = Exactness.NAMESPACE if name == ALL else Exactness.NAME
            return _some(
                Selected(exactness, [end for end in self._nodes if name in (ALL, end.name)]),
                tr("Node {name!r} not found.", name=name),
                tr("Nodes: {known}.", known=", ".join(sorted(end.name for end in self._nodes)[:5])),
            )
        if text.startswith(("svc/", "service/")):
            raise UsageError(tr("A Service cannot send a packet."), tr("Name one of its pods as the source."))
        namespace, slash, name = text.partition("/")
        if not slash:
            namespace = "default"
            name = text
        if namespace != ALL and namespace not in self._by_namespace:
            self._check_traceable(text)
            what = tr("Namespace {name!r} has no running pod.")
            raise NotFoundError(what, _near(namespace, self._by_namespace), name=namespace)
        among = self.pods if namespace == ALL else self._by_namespace[namespace]
        if name == ALL:
            return Selected(Exactness.ALL if namespace == ALL else Exactness.NAMESPACE, among)
        if _LABELS.search(name):
            return self._by_labels(name, among, text)
        return self._by_name(namespace, name, among, text)

    def _by_labels(self, selector: str, among: Sequence[Endpoint], text: str) -> Selected:
        objects = self._objects
        if not objects:
            raise NotInSnapshotError(
                tr("{text}: this file has no labels of pods.", text=text),
                tr("Name the pods, or their namespace."),
            )
        test = parse_label_selector(selector)
        chosen = [end for end in among if (pod := objects.get((end.namespace, end.name))) and test(pod)]
        what = tr("No running pod matches {text}.", text=text)
        return _some(Selected(Exactness.LABELS, chosen), what, tr("See kubectl get pods --show-labels."))

    def _by_name(self, namespace: str, name: str, among: Sequence[Endpoint], text: str) -> Selected:
        """Select one pod or NIC, or the pods of a workload, ``among`` those of a namespace."""
        pod, at, provider = name.partition("@")
        nics = self.endpoints if at else among
        named = [end for end in nics if end.namespace == namespace and pod in (end.name, end.vm)]
        if at:
            named = [
                end for end in named if end.lsp and provider in (end.provider, end.provider.split(".")[0])
            ]
        if named:
            return Selected(Exactness.NAME, named[:1])
        owned = [end for end in among if not at and self.workload_of(end) == name] or [
            # As for a trace: a pod without an owner is found without the last part of its name.
            end
            for end in among
            if not at and end.name.startswith(f"{name}-") and self.workload_of(end) == end.name
        ]
        if owned:
            return Selected(Exactness.WORKLOAD, owned)
        self._check_traceable(text)
        if text in self._by_namespace:
            raise UsageError(
                tr("{text} is a namespace.", text=text), tr("Write {text}/* for all of its pods.", text=text)
            )
        names = {each for end in among for each in (end.short_name, self.workload_of(end))}
        step = _near(name, names, f"{namespace}/")
        raise NotFoundError(tr("No running pod or workload is called {text}."), step, text=text)

    def _check_traceable(self, text: str) -> None:
        """Raise the reason when the pod of this name has no logical port of its own."""
        pods = (end for end in self.endpoints if end.kind == "pod" and not _has_port(end))
        end = next((end for end in pods if text in (end.key, self.workload_key(end))), None)
        if end is not None and end.host_network:
            raise UsageError(
                tr("{text} uses the network of its node.", text=text),
                tr("Write {node}.", node=f"{NODES}{end.node}"),
            )
        if end is not None and end.traceable:
            raise NotFoundError(tr("{text}: {why}", text=text, why=end.traceable), tr("Name a running pod."))


def grouped(ends: Iterable[Endpoint], key: Callable[[Endpoint], str]) -> list[tuple[str, list[Endpoint]]]:
    """Return the endpoints by what ``key`` returns, in the order of their first."""
    groups: dict[str, list[Endpoint]] = {}
    for end in ends:
        groups.setdefault(key(end), []).append(end)
    return list(groups.items())


def _has_port(end: Endpoint) -> bool:
    return bool(end.lsp) and not (end.traceable or end.host_network)


def _near(name: str, known: Iterable[str], before: str = "") -> str:
    """Return what a person may have meant, else what can be written."""
    near = difflib.get_close_matches(name, sorted(known), 1, 0.65)
    return tr("Did you mean {near}?", near=f"{before}{near[0]}") if near else FORMS


def _some(found: Selected, what: str, step: str) -> Selected:
    """Return what was selected. Raises NotFoundError when there is none."""
    if not found.endpoints:
        raise NotFoundError(what, step)
    return found
