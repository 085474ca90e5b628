"""Turn an Endpoints object into the EndpointSlice that Kubernetes mirrors from it. Kube-OVN reads only that.

Source: the Kubernetes documentation, "EndpointSlice mirroring", and kube-controller-manager 1.34.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import ENDPOINT_SLICES, SERVICES, NotFoundError
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.network.writers.service_backends import MANAGED_BY_LABEL, MIRRORING_MANAGER
from ko_tui.backend.network.writers.topology_rows import family_of

_SKIP_LABEL = "endpointslice.kubernetes.io/skip-mirror"


def mirrored_slice(
    cluster: Cluster, endpoints: ObjectManifest, others: Sequence[ObjectManifest]
) -> ObjectManifest:
    """Return the slice for an Endpoints object. ``others`` are the objects of its file.

    Raises UnsupportedChangeError unless Kubernetes keeps exactly one slice for it.
    """
    subsets = endpoints.spec["subsets"]
    entries: list[dict[str, Any]] = [
        {"addresses": [address["ip"]], "conditions": {"ready": field == "addresses"}}
        for subset in subsets
        for field in ("addresses", "notReadyAddresses")
        for address in subset.get(field) or ()
    ]
    families = {family_of(entry["addresses"][0]) for entry in entries}
    labels = {SERVICE_NAME_LABEL: endpoints.name, MANAGED_BY_LABEL: MIRRORING_MANAGER}
    slices = cluster.source.list(ENDPOINT_SLICES, namespace=endpoints.namespace).items
    names = [item.name for item in slices if labels.items() <= item.labels.items()]
    if (
        len(subsets) != 1
        or len(families) != 1
        or len(names) > 1
        or not _is_mirrored(cluster, endpoints, others)
    ):
        raise cannot_apply(endpoints.title)
    ports = [{"name": "", "protocol": "TCP", **port} for port in subsets[0].get("ports") or ()]
    spec = {"addressType": families.pop(), "endpoints": entries, "ports": ports}
    name = next(iter(names), f"{endpoints.name}-mirrored")
    return ObjectManifest("EndpointSlice", name, endpoints.namespace, spec, labels=labels, is_whole=True)


def _is_mirrored(cluster: Cluster, endpoints: ObjectManifest, others: Sequence[ObjectManifest]) -> bool:
    """Return whether an Endpoints object has a Service without a selector, and does not opt out."""
    specs = [other.spec for other in others if (other.kind, other.key) == ("Service", endpoints.key)]
    try:
        specs.append(cluster.source.get(SERVICES, endpoints.namespace, endpoints.name).spec)
    except NotFoundError:
        if not specs:
            return False
    return endpoints.labels.get(_SKIP_LABEL) != "true" and not any(spec.get("selector") for spec in specs)
