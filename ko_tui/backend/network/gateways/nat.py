"""Compare the addresses and NAT rules in the pod of each VpcNatGateway with its ready EIPs and rules.

The controller applies them once for each pod, and never checks them again (Kube-OVN 1.14 to 1.16,
vpc_nat_gateway.go). A pod that gets a new network namespace, as after a reboot, loses them while they stay ready.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple, Self

from ko_tui.backend.access.kinds.nat_gateways import IptablesEIP
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.ages import is_within
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import faults_in_pod
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.gateways.pods import (
    NAT_GATEWAY,
    gateway_name,
    gateway_pods,
    is_readable,
    object_rules,
    pod_rules,
    read_addresses,
    running_gateway_pods,
    started_at,
)
from ko_tui.backend.network.objects.subject import ObjectStatus, kubectl_command
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.nat_rules import NatRule, has_rule
from ko_tui.texts.i18n import N_, tr

GATEWAYS = N_("NAT gateways")


class NatGatewayPod(Subject, frozen=True):
    """A ``pod`` of the VpcNatGateway ``name``."""

    pod: str

    cost = Cost.EXTRA_READS
    object_kinds = (NAT_GATEWAY,)

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        return [cls.of(pod) for _, name in keys for pod in read_or((), running_gateway_pods, model, name)]

    @classmethod
    def of(cls, pod: KubeObject) -> Self:
        return cls(gateway_name(pod), "", pod.key)

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        """Yield the pods of the gateways with a ready EIP. Raises UnreadError after the budget's last one."""
        limit = model.read(_limit)
        if limit == 0:
            return
        used = {eip.spec.gateway for eip in _ready_eips(model)}
        pods = [pod for pod in _running_pods(model) if gateway_name(pod) in used] if used else []
        yield from map(cls.of, pods[:limit])
        if limit and len(pods) > limit:
            raise _unchecked(
                tr("Only the {count} most recently started gateway pods were read.", count=limit)
            )

    @property
    def owner(self) -> ObjectRef:
        return ObjectRef(NAT_GATEWAY, self.name)

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return [SlowRead(partial(_lacking, model, self))]


class RulesNotApplied(Problem, frozen=True):
    key = "nat.not_applied"
    severity = Severity.CRITICAL
    packet_effect = Effect.STOPS
    delay = 1.0
    title = N_("The pod of NAT gateway {name} lacks EIPs or rules that are marked ready")
    many = N_("The pods of {count} NAT gateways lack EIPs or rules that are marked ready")
    evidence = "{seen}"
    impact = N_("External connections through them fail.")
    advice = N_(
        "Recreate the pod, so that kube-ovn-controller applies them again ({interrupts_gateway}): {command}"
    )
    missing: tuple[tuple[str, str], ...]  # kinds and names
    seen: str
    command: str

    def affects(self, path: PacketPath) -> bool:
        return path.missing_nat in self.missing


class _Wanted(NamedTuple):
    """An object, and the ``address`` or the ``rule`` that it stands for."""

    kind: str
    name: str
    address: str = ""
    rule: NatRule | None = None

    @property
    def title(self) -> str:
        return f"{self.kind} {self.name} ({self.address})" if self.address else f"{self.kind} {self.name}"


def nat_subjects(pod: KubeObject, kind: str, name: str) -> list[Subject]:
    """Return the subjects whose problems can keep an EIP or a rule out of a gateway's pod."""
    return [NatGatewayPod.of(pod), ObjectStatus(name, "", kind)]


@NatGatewayPod.check
def check_applied(model: Model, gateway: NatGatewayPod) -> Iterator[Problem]:
    """Check that the pod has the address of each ready EIP, and the rules of each ready object."""
    if titles := {(item.kind, item.name): item.title for item in _lacking(model, gateway)}:
        seen = tr("{row} lacks {value}", row=gateway.pod, value=join_first(list(titles.values()), ", "))
        yield RulesNotApplied(gateway, tuple(titles), seen, kubectl_command("delete", "Pod", gateway.pod))


@fact(GATEWAYS)
def _running_pods(model: Model) -> Sequence[KubeObject]:
    return gateway_pods(model.cluster, NAT_GATEWAY)


@fact(GATEWAYS)
def _lacking(model: Model, gateway: NatGatewayPod) -> Sequence[_Wanted]:
    pod = next((pod for pod in _running_pods(model) if pod.key == gateway.pod), None)
    if pod is None or is_within(model, started_at(pod)):
        raise _unchecked(tr("The pod of a gateway has just started."))
    if not is_readable(model.cluster, pod):
        raise _unchecked(tr("The snapshot lacks the addresses and rules in a gateway's pod."))
    wanted = list(_wanted(model, gateway.name))
    version = (pod.uid, started_at(pod), repr(wanted))
    lacking = faults_in_pod(model, version, partial(_read_lacking, model, pod, wanted))
    if isinstance(lacking, UnreadError):
        raise lacking
    return lacking


def _read_lacking(model: Model, pod: KubeObject, wanted: Sequence[_Wanted]) -> list[_Wanted] | UnreadError:
    """Return what a pod lacks. An error is returned too, so that the read is not repeated at once."""
    try:
        addresses = read_addresses(model.cluster, pod)
        rules = pod_rules(model.cluster, pod, 4)
    except KoError as error:
        return UnreadError.of(error, GATEWAYS)
    return [
        item
        for item in wanted
        if not (has_rule(rules, item.rule) if item.rule else item.address in addresses)
    ]


def _limit(model: Model) -> int | None:
    return model.budget.gateways if model.budget else None


def _unchecked(reason: str) -> UnreadError:
    return UnreadError(reason, source=GATEWAYS)


def _ready_eips(model: Model) -> list[IptablesEIP]:
    return [eip for eip in model.objects(IptablesEIP) if eip.is_ready and not eip.is_terminating]


def _wanted(model: Model, gateway: str) -> Iterator[_Wanted]:
    """Yield what a pod should have. Rules that are being changed or deleted are left out."""
    addresses = {}
    for eip in _ready_eips(model):
        address = eip.status.ip
        if eip.spec.gateway == gateway and "." in address:
            addresses[eip.name] = address
            yield _Wanted(eip.kind, eip.name, address)
    for item, rule in object_rules(model.cluster, gateway):
        has_its_eip = addresses.get(item.spec.eip) == item.status.v4_ip
        if has_its_eip and not item.is_changing and not item.metadata.deletion_timestamp:
            yield _Wanted(item.kind, item.name, rule=rule)
