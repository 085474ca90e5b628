"""Choose a node for a pod, by its node selector, required affinities and the nodes' load. Taints are ignored."""

from collections.abc import Mapping, Sequence

from tests.support.lab.api.store import Object, at

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def choose_node(pod: Object, nodes: Sequence[Object], pods: Sequence[Object]) -> str:
    """Return the name of the fitting node with the fewest pods, or "" if none fits."""
    pods_on = {
        node["metadata"]["name"]: [
            other for other in pods if at(other, "spec.nodeName") == node["metadata"]["name"]
        ]
        for node in nodes
        if _fits(pod, node)
    }
    free = [name for name, others in pods_on.items() if not any(_repels(pod, other) for other in others)]
    return min(free, key=lambda name: (len(pods_on[name]), name), default="")


def _fits(pod: Object, node: Object) -> bool:
    labels = at(node, "metadata.labels") or {}
    if at(node, "spec.unschedulable") or not (at(pod, "spec.nodeSelector") or {}).items() <= labels.items():
        return False
    terms = at(pod, f"spec.affinity.nodeAffinity.{_REQUIRED}.nodeSelectorTerms") or [{}]
    fields = {"metadata.name": node["metadata"]["name"]}
    return any(
        _matches(term.get("matchExpressions", ()), labels) and _matches(term.get("matchFields", ()), fields)
        for term in terms
    )


def _repels(pod: Object, other: Object) -> bool:
    labels = at(other, "metadata.labels") or {}
    selectors = [
        term["labelSelector"] for term in at(pod, f"spec.affinity.podAntiAffinity.{_REQUIRED}") or ()
    ]
    return any(
        selector.get("matchLabels", {}).items() <= labels.items()
        and _matches(selector.get("matchExpressions", ()), labels)
        for selector in selectors
    )


def _matches(requirements: Sequence[Object], values: Mapping[str, str]) -> bool:
    def holds(requirement: Object) -> bool:
        operator, key = requirement["operator"], requirement["key"]
        is_present = values.get(key) in requirement["values"] if operator.endswith("In") else key in values
        return is_present == (operator in ("In", "Exists"))

    return all(map(holds, requirements))
