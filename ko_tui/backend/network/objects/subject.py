"""The subject types that an object of any kind has, each named after what its checks read."""

from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import ClassVar, Self

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.model.advice import shell_command
from ko_tui.backend.model.links import links_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem, Subject, load_checks
from ko_tui.backend.model.unread import UnreadError

OBJECT_DELAY = 2.0  # seconds in which kube-ovn-controller updates the objects that depend on a changed one
CHECKED_KINDS = {name: kind for name, kind in KUBE_OVN_KINDS.items() if kind is not IP}
"""The kinds of which every object is checked. Pods and IP objects are too many for that."""


class ObjectStatus(ObjectSubject, frozen=True):
    """An object, for the checks that read its status. It depends on the objects that it refers to."""

    cost = Cost.PATH

    def depends_on(self, model: Model) -> Iterator[Subject]:
        with suppress(UnreadError):  # its checks report that
            if item := self.read(model):
                for link in links_of(item):
                    if link.kind in CHECKED_KINDS:
                        yield ObjectStatus(link.name, "", link.kind)


class ObjectReferences(ObjectSubject, frozen=True):
    """An object, for the checks that read the objects that it refers to."""

    cost = Cost.PATH


class ObjectTraffic(ObjectSubject, frozen=True):
    """A Subnet or Vpc, for the checks whose problems affect the packets from and to each NIC in it."""

    cost = Cost.PATH

    @classmethod
    def of_nic(cls, model: Model, nic: Endpoint) -> Iterable[Self]:
        """Return the Subnet and the Vpc of a NIC. A kind without a check is left out, and costs no request."""
        load_checks()
        return cls.of_objects(model, (("Subnet", nic.switch), ("Vpc", nic.vpc)), cls.cost)


class ObjectSettings(ObjectSubject, frozen=True):
    """An object, for the checks that compare its spec and metadata with the flags or with a few other objects."""

    cost = Cost.EXTRA_READS


class ObjectAddresses(ObjectSubject, frozen=True):
    """An object, for the checks that compare its addresses with those of all pods, nodes and IP objects."""

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        """For a Subnet, also return all objects with a suspect address: it may be in that Subnet."""
        has_subnet = any(kind == "Subnet" for kind, _ in keys)
        return [*super().of_objects(model, keys, cost), *(cls.all(model) if has_subnet else ())]


class ObjectInCluster(ObjectSubject, frozen=True):
    """An object, for the other checks that read all objects of a kind, such as for subnets that overlap."""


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
    return shell_command(["kubectl", verb, *(["-n", namespace] if namespace else []), resource, name])


def needs_network(pod: Pod) -> bool:
    """Return whether a pod is on a node, has not ended, and has a network of its own."""
    return bool(pod.node) and not pod.host_network and not pod.has_ended


def describe_holder(item: TypedObject) -> str:
    """Return the kind and the name of an object, with the pod or VM if it is an IP object."""
    return f"IP {item.name} ({item.pod})" if isinstance(item, IP) and item.pod else f"{item.kind} {item.key}"
