"""Find the objects of Kube-OVN that are not ready or were rejected."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import NatRuleObject, TypedObject
from ko_tui.backend.access.kinds.nat_gateways import IptablesEIP, VpcNatGateway
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnEip
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.services import RouterLBRule
from ko_tui.backend.access.kinds.subnets import INVALID_VLAN, VLAN_IDS, ProviderNetwork, Subnet, Vlan
from ko_tui.backend.model.ages import is_being_applied
from ko_tui.backend.model.facts.controller_flags import disabling_flag
from ko_tui.backend.model.links import ObjectLink, broken_link, links_of, referrers
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, ObjectKey, Problem
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.daemon_errors import controller_error
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.objects.subject import CHECKED_KINDS, ObjectProblem, ObjectStatus, kubectl_command
from ko_tui.backend.network.subnets.claims import why_unassignable
from ko_tui.backend.network.subnets.held_back import held_back_by
from ko_tui.backend.network.writers.router_rules import why_rejected
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

SEE_CONTROLLER_LOG = N_(
    "The kube-ovn-controller log shows why: kubectl logs -n {namespace} -l app=kube-ovn-controller --tail=2000 | "
    "grep {name}"
)
CORRECT_ERROR = N_("Correct the cause of that error. kube-ovn-controller retries automatically.")
_NAT_KINDS = (VpcNatGateway, IptablesEIP, OvnEip, NatRuleObject, RouterLBRule)


class Unready(ObjectProblem, frozen=True):
    """``link`` is to the object that it lacks or waits for. ``held`` are the nodes and pods that wait for it."""

    key = "object.not_ready"
    title = N_("{kind} {name} is not ready")
    many = N_("{count} objects of kind {kind} are not ready")
    evidence = "{reason}"
    impact = "{loss}"
    advice = "{fix}"
    reason: str
    fix: str
    link: ObjectLink | None = None
    held: frozenset[str] = frozenset()

    @property
    def group(self) -> Hashable:
        return self.key, self.subject.kind

    def facts(self) -> dict[str, object]:
        facts = super().facts() | {"loss": tr(KINDS[self.subject.kind].unready_effect)}
        del facts["link"]
        if link := self.link:
            facts |= {"target": link.kind, "refers_to": link.name, "field": link.field}
        return facts

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return [(self.link.kind, self.link.name)] if self.link else ()

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return self.subject.object, *(("Pod" if "/" in name else "Node", name) for name in sorted(self.held))

    def explains(self, other: Problem) -> bool:
        if isinstance(other, ObjectProblem) and other.waits_for:
            return self.subject.object in other.waits_for
        return other.awaits_address in self.held


class NetworkUnready(Unready, frozen=True):
    """A ProviderNetwork. It is a problem of the pods on its ``failed_nodes`` alone."""

    stops = Capability.UPLINK
    failed_nodes: tuple[str, ...] = ()

    @property
    def nodes(self) -> Sequence[str]:
        return self.failed_nodes


class InvalidVlan(Unready, frozen=True):
    """OVN refuses its ``tag``, so the localnet ports of its subnets lack that."""

    stops = Capability.UPLINK
    tag: str = ""

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        subnets = read_or((), referrers, model, Subnet, *self.subject.object)
        return self.subject.object, *((Subnet.kind, name) for name in sorted(subnets))

    def explains(self, other: Problem) -> bool:
        return isinstance(other, Difference) and (other.column, other.expected) == ("tag", self.tag)


class NatUnready(Unready, frozen=True):
    key = "nat.not_ready"
    packet_effect = Effect.STOPS
    impact = N_("External connections through it fail.")
    serves: str = ""  # what a rule translates: an address, a network, or the name of a Subnet or IP object

    def affects(self, path: PacketPath) -> bool:
        return self.subject.identity == path.missing_nat


def is_unready(model: Model, item: TypedObject) -> bool:
    """Return whether an object of Kube-OVN is not ready, although it has had the time to be."""
    if item.kind not in CHECKED_KINDS or item.is_terminating:
        return False
    failed = item.failed_condition
    if failed is None and item.is_ready:
        return False
    since = (failed.since if failed else "") or item.metadata.creation_timestamp
    return item.fails_at_once or not is_being_applied(model, since)


@ObjectStatus.check_kinds(*CHECKED_KINDS.values())
def check_ready(model: Model, subject: ObjectSubject, item: TypedObject) -> Iterator[Problem]:
    """Check that an object is ready. If it is not, give the best reason that the other objects show."""
    if (
        not is_unready(model, item)
        or _fails_with_nodes(model, item)
        or disabling_flag(model.flags, item.kind)
    ):
        return
    reason = item.unready_reason or tr("its status gives no reason")
    problem: Unready
    if isinstance(item, _NAT_KINDS):
        fix = tr(SEE_CONTROLLER_LOG, namespace=model.namespace, name=item.name)
        problem = NatUnready(
            subject, reason, fix, serves=item.internal_side if isinstance(item, NatRuleObject) else ""
        )
    elif isinstance(item, Vlan) and item.spec.id not in VLAN_IDS:
        problem = InvalidVlan(subject, reason, tr(INVALID_VLAN), tag=str(item.spec.id))
    else:
        command = kubectl_command("describe", item.kind, item.key)
        problem = Unready(subject, reason, tr("Its events may show more: {command}", command=command))
        if isinstance(item, ProviderNetwork):
            problem = NetworkUnready(
                subject, reason, problem.fix, failed_nodes=tuple(item.status.not_ready_nodes)
            )
    with suppress(UnreadError):  # the problem is certain without them
        problem = _with_cause(model, problem, item)
        if isinstance(item, Subnet):
            problem = replace(problem, held=held_back_by(model, item))
    yield problem


def _fails_with_nodes(model: Model, item: TypedObject) -> bool:
    """Return whether a ProviderNetwork fails only on nodes that are not ready."""
    names = item.status.not_ready_nodes if isinstance(item, ProviderNetwork) else ()
    nodes = [model.object(Node, name) for name in names]
    return bool(nodes) and all(node and not node.is_ready for node in nodes)


def _with_cause(model: Model, problem: Unready, item: TypedObject) -> Unready:
    """Return a problem with what is missing; else, if it has no reason, with a parent, its address or the log."""
    if link := broken_link(model, item):
        reason = tr("{kind} {name} does not exist", kind=link.kind, name=link.name)
        fix = tr(
            "Create {target} {refers_to}, or correct {field} of {kind} {name}.",
            target=link.kind,
            refers_to=link.name,
            field=link.field,
            kind=problem.subject.kind,
            name=problem.subject.title,
        )
        return replace(problem, reason=reason, link=link, fix=fix)
    if item.unready_reason:
        return problem
    for link in links_of(item):
        parent = model.object(KINDS[link.kind], link.name) if link.kind in CHECKED_KINDS else None
        if parent and is_unready(model, parent):
            return replace(problem, reason=tr(Unready.title, kind=link.kind, name=link.name), link=link)
    reason = why_rejected(model, item) if isinstance(item, RouterLBRule) else why_unassignable(model, item)
    if not reason and (error := controller_error(model, item)):
        return replace(problem, reason=error, fix=tr(CORRECT_ERROR))
    return replace(problem, reason=reason or problem.reason)
