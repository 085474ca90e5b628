"""Logical ports as subjects."""

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from typing import ClassVar, Self

from ko_tui.backend.access.cluster.endpoints import ENDED_PHASES, Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.dependencies import dependents, object_of
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, scheduled_seconds, seconds_since
from ko_tui.backend.model.facts.pods import lacks_default_route, may_enter, pod_links
from ko_tui.backend.model.facts.ports import (
    ROUTER_PORTS,
    all_bindings,
    all_endpoints,
    current_nic,
    disabled_ports,
    unbound_port,
)
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import ROW, Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.subject import ObjectTraffic
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_


class Port(Subject, frozen=True):
    """A logical port. One of a pod, VM or node is a :class:`Nic`."""

    port: str

    object_kinds: ClassVar[Collection[str]] = (ROW,)

    @classmethod
    def named(cls, port: str) -> Self:
        return cls(port, "", port)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        """Return the ports that do not belong to a NIC. If the pods cannot be listed, that is all of them."""
        names = set(all_bindings(model).ports)
        with suppress(UnreadError):  # the checks report it
            names |= disabled_ports(model, ROUTER_PORTS)
        with suppress(UnreadError):
            names.difference_update(nic.lsp for nic in all_endpoints(model) if needs_port(nic))
        return map(cls.named, sorted(names))

    @property
    def object(self) -> ObjectKey:
        return self.owner.key if self.owner else (ROW, self.port)


class Nic(Port, frozen=True, cache_hash=True):
    """The port of a pod, VM or node."""

    endpoint: Endpoint

    cost = Cost.PATH
    object_kinds = (Pod.kind, Node.kind)

    @classmethod
    def of(cls, endpoint: Endpoint) -> Self:
        return cls(endpoint.key, endpoint.node, endpoint.lsp, endpoint)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return map(cls.of, filter(needs_port, all_endpoints(model)))

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterator[Self]:
        """Yield the NICs of pods. For a node, yield only the unbound NICs on it: checking all would enter each pod."""
        for item in (object_of(model, key) for key in keys):
            if isinstance(item, Pod):
                yield from map(cls.of, filter(needs_port, nics_of_pod(item)))
            elif isinstance(item, Node) and cost is Cost.WHOLE_KIND:
                yield from map(cls.of, read_or([], _unbound_nics, model, item))

    @property
    def owner(self) -> ObjectRef:
        kind = "Node" if self.endpoint.kind == "node" else "Pod"
        return ObjectRef(kind, self.endpoint.name, namespace=self.endpoint.namespace)

    def depends_on(self, model: Model) -> Iterable[Subject]:
        objects = ObjectTraffic.of_nic(model, self.endpoint)
        return [NodeSubject.named(self.node), *objects] if self.node else objects

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        if not may_enter(model, self.endpoint):
            return ()
        reads: list[Callable[[], object]] = [partial(pod_links, model, self.endpoint)]
        reads += (partial(lacks_default_route, model, self.endpoint, family) for family in (4, 6))
        return [SlowRead(read, self.node) for read in reads]

    def in_model(self, model: Model) -> Self | None:
        endpoint = current_nic(model, self.endpoint)
        return self.of(endpoint) if endpoint and needs_port(endpoint) else None

    def is_in_transition(self, model: Model) -> bool:
        if self.endpoint.phase != "Pending":
            return self.endpoint.phase in ENDED_PHASES
        pod = model.object(Pod, self.endpoint.pod_key)
        return not self.node or pod is None or scheduled_seconds(model.cluster, pod) <= STARTUP_SECONDS

    def age(self, model: Model) -> float:
        pod = None if self.endpoint.kind == "node" else model.object(Pod, self.endpoint.pod_key)
        if pod is None:
            return inf
        sandbox = pod.condition("PodReadyToStartContainers")
        since = (sandbox.since if sandbox else "") or pod.metadata.creation_timestamp
        return seconds_since(model.cluster, since) if since else inf


def needs_port(endpoint: Endpoint) -> bool:
    """Return whether kube-ovn-controller has set up a port for a pod, VM or node, and should still have it."""
    return (
        bool(endpoint.lsp)
        and endpoint.kind != "address"
        and not (endpoint.why_untraceable or endpoint.host_network)
    )


class PortProblem(Problem, frozen=True):
    """A problem for the packets that a port sends or receives."""

    subject: Port

    packet_effect: ClassVar[Effect | None] = Effect.STOPS
    impact = N_("Affected pods have no network.")

    @property
    def logical_port(self) -> str:
        return self.subject.port

    def facts(self) -> dict[str, object]:
        return super().facts() | {"port": self.subject.port}

    def affects(self, path: PacketPath) -> bool:
        return path.passes(self.subject.port)


class LinkProblem(PortProblem, frozen=True):
    """The link of the port's interface on its node is down."""


def _unbound_nics(model: Model, node: Node) -> list[Endpoint]:
    pods = (item for item in dependents(model, node) if isinstance(item, Pod))
    return [
        nic for pod in pods for nic in nics_of_pod(pod) if needs_port(nic) and unbound_port(model, nic.lsp)
    ]
