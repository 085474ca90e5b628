"""Describe a set of pods and nodes exactly, by the namespaces, workloads, labels and subnets that it consists of."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import NETWORK_POLICIES
from ko_tui.backend.model.facts.pod_labels import PodLabels, pod_labels
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.bit_masks import merge_masks

_GROUPS = {  # of two with the same members, the earlier one is named
    "nodes": N_("all nodes"),
    "pods": N_("all pods"),
    "namespace": N_("namespace {name}"),
    "policy label": N_("{name} in {namespace}"),
    "workload": N_("pods of {name}"),
    "vpc": N_("pods in VPC {name}"),
    "subnet": N_("subnet {name}"),
    "label": N_("{name} in {namespace}"),
    "label anywhere": N_("{name} in any namespace"),
    "node": N_("pods on {name}"),
}
_GENERATED_LABELS = frozenset({"pod-template-hash", "controller-revision-hash", "pod-template-generation"})
_MAX_EXCEPTIONS = 3
_Group = tuple[str, str, str]  # a key of _GROUPS, a name, and a namespace


class PeerNames:
    """Names masks of a roster. Raises ClusterError."""

    def __init__(self, cluster: Cluster, roster: Roster) -> None:
        self._roster = roster
        self._labels: PodLabels = read_or({}, pod_labels, cluster)
        self._policy_labels: set[str] = read_or(set(), _peer_labels, cluster)
        groups = merge_masks(
            (group, 1 << number)
            for number, sender in enumerate(roster.senders)
            for group in self._groups_of(sender)
        )
        order = list(_GROUPS)
        self._groups = sorted(
            groups.items(), key=lambda item: (-item[1].bit_count(), order.index(item[0][0]))
        )

    def _groups_of(self, sender: Endpoint) -> Iterator[_Group]:
        if sender.kind == "node":
            yield "nodes", "", ""
            return
        yield "subnet", sender.switch, ""
        if sender.kind == "attachment":
            return
        yield "pods", "", ""
        yield "namespace", sender.namespace, ""
        yield "workload", _workload_key(sender), ""
        yield from ((kind, name, "") for kind, name in (("vpc", sender.vpc), ("node", sender.node)) if name)
        labels = self._labels.get((sender.namespace, sender.name, sender.uid), {})
        for key in sorted(labels.keys() - _GENERATED_LABELS):
            label = f"{key}={labels[key]}"
            yield "policy label" if label in self._policy_labels else "label", label, sender.namespace
            yield "label anywhere", label, ""

    def of(self, mask: int) -> list[str]:
        """Return groups, the largest first, and then single names. Together they are exactly the mask."""
        shortest = self._cover(mask)
        for group, members in self._groups:
            missing = members & ~mask
            if group[0] in ("pods", "vpc", "subnet") and 0 < 2 * missing.bit_count() < members.bit_count():
                exceptions = self._cover(missing)
                others = self._cover(mask & ~members)
                if len(exceptions) <= min(_MAX_EXCEPTIONS, len(shortest) - len(others) - 2):
                    return [
                        tr("{group} (except {names})", group=_title(group), names=join(", ", exceptions)),
                        *others,
                    ]
        return shortest

    def _cover(self, mask: int) -> list[str]:
        names = []
        rest = mask
        for group, members in self._groups:
            fewest = 1 if group[0] == "policy label" else 2
            if members & mask == members and (members & rest).bit_count() >= fewest:
                names.append(_title(group))
                rest &= ~members
        return [*names, *(endpoint.display_key for endpoint in self._roster.members(rest))]


def _workload_key(pod: Endpoint) -> str:
    """Return ``NAMESPACE/WORKLOAD``; for a VM or a pod without a workload, with its own name."""
    workload = "" if pod.kind == "vm" else pod.workload
    return f"{pod.namespace}/{workload or pod.short_name}"


def _title(group: _Group) -> str:
    kind, name, namespace = group
    return tr(_GROUPS[kind], name=name, namespace=namespace)


def _peer_labels(cluster: Cluster) -> set[str]:
    """Return the labels by which NetworkPolicies select their peers, as ``KEY=VALUE``."""
    return {
        f"{key}={value}"
        for policy in cluster.source.list(NETWORK_POLICIES).items
        for pods in decode_policy("NetworkPolicy", policy).pod_peers
        for key, value in pods.selector.get("matchLabels", {}).items()
    }
