"""Find the pods that have their addresses, and that the CNI plugin fails to connect."""

from collections.abc import Hashable, Iterator, Sequence
from typing import Self

from ko_tui.backend.access.cluster.endpoints import nics_of_pod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.facts.events import plugin_error
from ko_tui.backend.model.facts.pod_events import awaits_plugin
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Capability, ObservedLoss, Problem
from ko_tui.backend.network.nodes.daemons import NEEDS_FLOWS
from ko_tui.backend.network.objects.subject import ObjectProblem
from ko_tui.backend.network.ports.binding import GatewayUnbound, NotStarted, Reserved, Unbound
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
    impact = N_("No network for {pods}.")
    advice = N_("Find the cause and its fix: ko-tui why {name}")
    error: str
    nics: tuple[str, ...]
    subnets: tuple[str, ...]

    @property
    def requires(self) -> Capability:
        """A fault of its node counts only if the error is one that it leads to."""
        if _NO_DAEMON.search(self.error):
            return Capability.KUBELET | Capability.CNI
        if _NO_FLOWS.search(self.error):
            return NEEDS_FLOWS | Capability.UPLINK
        if _NO_SWITCH.search(self.error):
            return Capability.NODE | Capability.SWITCH
        return Capability.UPLINK if "provider network" in self.error else Capability.KUBELET

    @property
    def group(self) -> Hashable:
        return self.key, self.subnets, _VALUES.sub("", self.error)

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {"pods": join_first([problem.label for problem in group], ", ")}

    def explains(self, other: Problem) -> bool:
        """kube-ovn-cni removes the interface after each failed attempt."""
        has_other_cause = isinstance(other, Reserved | NotStarted | GatewayUnbound)
        return isinstance(other, Unbound) and not has_other_cause and other.subject.name in self.nics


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
        yield SetupFailed(subject, error, tuple(nic.key for nic in nics), subnets)
