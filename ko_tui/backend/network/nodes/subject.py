"""A node as a subject."""

from collections.abc import Collection, Iterable
from functools import partial
from typing import ClassVar, Self

from ko_tui.backend.model.facts.nodes import (
    all_node_names,
    last_rejected_flow,
    node_reads,
    node_state,
)
from ko_tui.backend.model.facts.pingers import pinger_results
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Cost, ObjectKey, Subject
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.ovn.object_ref import ObjectRef

CONTROLLER_DELAY = 1.0  # seconds in which ovn-controller follows a change of its node or of the database


class NodePart(Subject, frozen=True):
    """A subject that each Kubernetes node has once, under the name of the node."""

    cost = Cost.EXTRA_READS
    object_kinds: ClassVar[Collection[str]] = ("Node",)

    @classmethod
    def named(cls, name: str) -> Self:
        return cls(name, name)

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return map(cls.named, all_node_names(model))

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls.named(name) for kind, name in keys if kind == "Node"]

    @property
    def object(self) -> ObjectKey:
        return "Node", self.node


class NodeSubject(NodePart, frozen=True):
    """A Kubernetes node, with its chassis and its Open vSwitch."""

    cost = Cost.PATH

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef("Node", self.name)

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        if not model.may_query(self.name, basic=True):
            return ()
        requests = (
            SlowRead(partial(read, model, self.name))
            for read in (last_rejected_flow, node_state, pinger_results)
        )
        return [*node_reads(model, self.name), *requests]

    def in_model(self, model: Model) -> Self | None:
        return self if node_state(model, self.name) else None
