"""Find the pods that have their addresses, and that the CNI plugin fails to connect."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.components import OVS
from ko_tui.backend.access.cluster.endpoints import nics_of_pod
from ko_tui.backend.access.cluster.pods import CNI
from ko_tui.backend.access.kinds.base import ObjectT, TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import ProviderNetwork, Subnet, Vlan
from ko_tui.backend.model.facts.events import plugin_error
from ko_tui.backend.model.facts.pod_events import awaits_plugin
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObservedLoss, Problem
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.daemons import Disconnected, NoFlows, Paused, SwitchSilent
from ko_tui.backend.network.objects.links import links_of
from ko_tui.backend.network.objects.readiness import Unready
from ko_tui.backend.network.objects.subject import ObjectProblem
from ko_tui.backend.network.ports.binding import Unbound
from ko_tui.backend.network.subnets.refusals.providers import unusable_providers
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

_WRAPPING = regex(
    r"(?m)^.*RPC failed; request ip return \d+ (?:configure nic (?:\S+ for pod \S+ )?failed:? )?"
)
_VALUES = regex(r"(?<!\S)\S*[\d/]\S*")  # addresses, IDs and the names of pods
# What the plugin lacks, by its error (Kube-OVN 1.16, pkg/request and pkg/daemon).
_NO_DAEMON = regex(r"kube-ovn-daemon\.sock|/api/v1/add\W+EOF|failed to find plugin \W+kube-ovn")
_NO_SWITCH = regex(r"add nic to ovs failed|db\.sock")
_NO_FLOWS = regex(r"not ready|no packets received|gateway check")


class SetupFailed(ObjectProblem, ObservedLoss, frozen=True):
    key = "pod.plugin"
    title = N_("The CNI plugin cannot connect {name}")
    many = N_("The CNI plugin cannot connect {count} pods")
    brief = N_("the CNI plugin fails")
    evidence = "{error}"
    effect = N_("No network for {pods}.")
    advice = N_("Find the cause and its fix: ko-tui why {name}")
    error: str
    nics: tuple[str, ...]
    subnets: tuple[str, ...]
    unready_networks: tuple[str, ...] = ()  # its ProviderNetworks that fail on its node

    @property
    def needs(self) -> str:
        """The component whose failure on its node leads to this error, or ""."""
        if _NO_DAEMON.search(self.error):
            return CNI
        return OVS if _NO_FLOWS.search(self.error) or _NO_SWITCH.search(self.error) else ""

    @property
    def possible_causes(self) -> Iterable[str]:
        return self.subject.node, *self.unready_networks

    def follows_from(self, cause: Problem) -> bool:
        """A fault of its node counts only if the error is one that it leads to."""
        lacks_flows = _NO_FLOWS.search(self.error) is not None
        if isinstance(cause, Unready):
            is_own = (
                cause.subject.kind == ProviderNetwork.kind and cause.subject.name in self.unready_networks
            )
            return is_own and (lacks_flows or "provider network" in self.error)
        if isinstance(cause, SwitchSilent):
            return self.needs == OVS
        return lacks_flows and isinstance(cause, (Disconnected, NoFlows, Paused))

    @property
    def group(self) -> Hashable:
        return self.key, self.subnets, _VALUES.sub("", self.error)

    @property
    def related(self) -> Iterable[str]:
        return self.nics

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {"pods": join_first([problem.label for problem in group], ", ")}

    def explains(self, other: Problem) -> bool:
        """kube-ovn-cni removes the interface after each failed attempt."""
        return other.key == Unbound.key and other.subject.name in self.nics

    def resolves(self, other: Problem) -> bool:
        return True


@PendingPod.check_kinds(Pod)
def check_plugin(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check why the kubelet gets no network for a pod. A reason in the objects counts if the error confirms it."""
    if not awaits_plugin(pod):
        return
    error = _WRAPPING.sub("", plugin_error(model, pod.key))
    may_be_provider = not error or "provider" in error
    if may_be_provider and (problem := next(unusable_providers(model, subject, pod), None)):
        yield problem
    elif error:
        nics = nics_of_pod(pod)
        subnets = tuple(nic.switch for nic in nics)
        networks = read_or((), _unready_networks, model, subnets, pod.node)
        yield SetupFailed(subject, error, tuple(nic.key for nic in nics), subnets, networks)


def _unready_networks(model: Model, subnets: Sequence[str], node: str) -> tuple[str, ...]:
    vlans = _linked(model, (model.object(Subnet, name) for name in subnets if name), Vlan)
    networks = _linked(model, vlans, ProviderNetwork)
    return tuple(network.name for network in networks if node in network.status.not_ready_nodes)


def _linked(model: Model, items: Iterable[TypedObject | None], kind: type[ObjectT]) -> Iterator[ObjectT]:
    names = (link.name for item in items if item for link in links_of(item) if link.kind == kind.kind)
    return filter(None, (model.object(kind, name) for name in names))
