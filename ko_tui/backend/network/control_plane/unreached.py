"""Check that commands reach the pods of Kube-OVN. Where none does, OVN may still be healthy."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import NotInSnapshotError, SnapshotError, advice_for_inconclusive
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.central import query_daemons
from ko_tui.backend.model.facts.nodes import (
    NoResponse,
    bridge,
    controller_status,
    flow_count,
    node_reads,
    unready_nodes,
)
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Cost, Layer, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.control_plane.central import known_members, northd_states
from ko_tui.backend.network.control_plane.raft_state import (
    are_unknown,
    lost_servers,
    reported_leader,
    silent_members,
)
from ko_tui.backend.network.control_plane.subject import CentralPart
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

_POD_IN_ERROR = regex(r" in \S+/\S+(?= (?:within|was) )")


class Kubelets(CentralPart, frozen=True):
    """The way from the API server into the pods that other checks have queried: on one ``node``, or on all."""

    names = ("kubelets",)
    cost = Cost.WHOLE_KIND
    object_kinds = ("Node",)

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls(name, node) for name in cls.names for _, node in keys]

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return ()


class Unreached(Problem, frozen=True):
    key = "node.unreached"
    layer = Layer.KUBELET
    title = N_("No response from the pods on node {node}")
    many = N_("No response from the pods on {count} nodes")
    evidence = "{seen}"
    impact = N_("The state of OVN and Open vSwitch there is unknown; they may be healthy.")
    advice = "{unreached}"
    node: str
    seen: str
    unreached: str

    requires = Capability.NODE

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [("Node", self.node)]

    @property
    def about(self) -> str:
        return self.node

    @property
    def label(self) -> str:
        return self.node


class DatabasesUnreached(Unreached, frozen=True):
    severity = Severity.UNKNOWN
    impact = N_("The state of the databases, OVN and Open vSwitch there is unknown; they may be healthy.")


@Kubelets.check
@fact("components")  # it reads the whole budget
def check_reached(model: Model, kubelets: Kubelets) -> Sequence[Problem]:
    """Check that commands have run on each ready node, unless a snapshot lacks it or is damaged."""
    failed = dict(_node_errors(model, kubelets.node))
    errors = {node: (error.what, advice_for_inconclusive(error)) for node, error in failed.items()}
    errors = _central_errors(model) | {node: error for node, error in errors.items() if error[1]}
    if not errors:
        return []
    known = {node for node, error in failed.items() if isinstance(error, (NotInSnapshotError, SnapshotError))}
    known.update(read_or((), unready_nodes, model), _with_damaged_output(model))
    variant = DatabasesUnreached if are_unknown(known_members(model)) else Unreached
    # Without the pod's name, the same error on many nodes is written once.
    return [
        variant(kubelets, node, _POD_IN_ERROR.sub("", error).rstrip("."), advice)
        for node, (error, advice) in sorted(errors.items())
        if node and node not in known
    ]


def _node_errors(model: Model, only: str) -> Iterator[tuple[str, KoError]]:
    budget = model.budget or Budget()
    nodes = {only} if only else budget.nodes | budget.kept | budget.basic
    model.read_ahead(read for node in budget.basic for read in node_reads(model, node))
    for node in nodes:
        try:
            controller_status(model, node)
            if not isinstance(flow_count(model, node), NoResponse):
                bridge(model, node)
        except UnreadError as error:
            if error.cause is not None:
                yield node, error.cause


def _with_damaged_output(model: Model) -> Iterator[str]:
    """Yield the nodes for which a snapshot has a damaged output of ovn-central."""
    for queried in read_or((), query_daemons, model):
        if any(isinstance(run, SnapshotError) for run in queried.runs.values()):
            yield Pod(queried.pod).node


def _central_errors(model: Model) -> dict[str, tuple[str, str]]:
    """Return the error and the advice for each node, except where a leader has lost its server too."""
    errors = {
        northd.node: (northd.error, northd.unreached)
        for northd in read_or((), northd_states, model)
        if northd.unreached
    }
    lost: set[str] = set()
    for members in known_members(model).values():
        errors |= {
            member.node: (member.status.problem, member.unreached) for member in members if member.unreached
        }
        if (leader := reported_leader(members)) and lost_servers(leader.status, members):
            lost.update(member.node for member in silent_members(members))
    return {node: errors[node] for node in errors.keys() - lost}
