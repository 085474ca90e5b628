"""The subjects and the problems that all kinds share."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import ClassVar

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.model.links import links_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.unread import UnreadError

OBJECT_DELAY = 2.0  # seconds in which kube-ovn-controller updates the objects that depend on a changed one
CHECKED_KINDS = {name: kind for name, kind in KUBE_OVN_KINDS.items() if kind is not IP}
"""The kinds of which every object is a subject. For pods and IP objects, see :class:`Outlier`."""

Search = Callable[[Model], Iterable["Outlier"]]
_SEARCHES: list[Search] = []


class ObjectStatus(ObjectSubject, frozen=True):
    """An object, for the checks of what it reports about itself. It depends on the objects that it refers to."""

    def depends_on(self, model: Model) -> Iterator[Subject]:
        with suppress(UnreadError):  # its checks report that
            if item := self.read(model):
                for link in links_of(item):
                    if link.kind in CHECKED_KINDS:
                        yield ObjectStatus(link.name, "", link.kind)


class Outlier(ObjectSubject, frozen=True):
    """An object that an index has singled out. Pods and IP objects are too many to check each of them."""

    @staticmethod
    def search(function: Search) -> Search:
        """Register a function that returns at least the objects in which its check would find a problem."""
        _SEARCHES.append(function)
        return function

    @classmethod
    def all(cls, model: Model) -> Iterator[Outlier]:
        """Yield the results of all searches. An unlisted kind is one subject without a name."""
        for search in _SEARCHES:
            try:
                yield from sorted(search(model), key=lambda outlier: (outlier.kind, outlier.name))
            except UnreadError as error:
                yield cls("", "", error.source)


class ObjectProblem(Problem, frozen=True):
    """A problem of an object. Its texts also have {kind}, and with a ``verb`` that kubectl {command}."""

    subject: ObjectSubject
    verb: ClassVar[str] = ""

    def facts(self) -> dict[str, object]:
        subject = self.subject
        command = {"command": kubectl_command(self.verb, subject.kind, subject.name)} if self.verb else {}
        facts = super().facts()
        facts.setdefault("kind", subject.kind)
        return facts | command


def kubectl_command(verb: str, kind: str, key: str) -> str:
    """Return a command such as ``kubectl edit subnets.kubeovn.io join`` for the object ``namespace/name``."""
    namespace, _, name = key.rpartition("/")
    resource = f"{KINDS[kind].resource.plural}.{KINDS[kind].resource.group}".rstrip(".")
    return shlex.join(["kubectl", verb, *(["-n", namespace] if namespace else []), resource, name])


def needs_network(pod: Pod) -> bool:
    """Return whether a pod is on a node, has not ended, and has a network of its own."""
    return bool(pod.node) and not pod.host_network and not pod.has_ended


def describe_holder(item: TypedObject) -> str:
    """Return the kind and the name of an object, with the pod or VM if it is an IP object."""
    return f"IP {item.name} ({item.pod})" if isinstance(item, IP) and item.pod else f"{item.kind} {item.key}"
