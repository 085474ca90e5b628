"""``python -m tests.lab.kube_ovn.model_rows``: compare the rows of the lab's own model with the real controller's.

The controller gets the objects of the lab's topology. Rows that only the model has start with ``-``.
"""

from __future__ import annotations

import json
import re

from tests.lab import northbound
from tests.lab.api.store import Object, at
from tests.lab.kube_ovn.lab import ControllerLab
from tests.lab.kube_ovn.ovn import DatabasesOnly, EmptyOvn
from tests.lab.objects import cluster, custom, services, workload_pods
from tests.lab.objects.made import Made
from tests.recordings import FlatRow, flat_rows, object_key, rows_only_in

_KINDS = [
    "Namespace",
    "ProviderNetwork",
    "Vlan",
    "Vpc",
    "NetworkAttachmentDefinition",
    "Subnet",
    "SecurityGroup",
    "Pod",
    "Service",
    "NetworkPolicy",
    "OvnEip",
    "OvnFip",
    "OvnSnatRule",
]
_MAC = re.compile(r"\b([0-9a-f]{2}:){5}[0-9a-f]{2}\b")
_ALLOCATION = re.compile(r"\.kubernetes\.io/(allocated|routed)$")


def main() -> None:
    with DatabasesOnly() as ovn:
        ovn.nbctl(*northbound.argv())
        modelled = _comparable_rows(ovn)
    with ControllerLab(base=None, edit_chart=_for_the_topology, datapath=False) as lab:
        lab.create(item for item in _topology_objects() if not lab.objects.get(object_key(item)))
        lab.apply({"apiVersion": "kubeovn.io/v1", "kind": "Vpc", "metadata": {"name": "ovn-cluster"},
                   "spec": {"enableExternal": True}})  # fmt: skip
        lab.restart_controller()
        real = _comparable_rows(lab.cluster)
    lines = [(json.dumps(row, sort_keys=True), "-") for row in rows_only_in(modelled, real)]
    lines += [(json.dumps(row, sort_keys=True), "+") for row in rows_only_in(real, modelled)]
    for text, sign in sorted(lines):
        print(sign, text)
    print(
        f"{len(modelled) - len(rows_only_in(modelled, real))} of the model's {len(modelled)} rows are equal."
    )


def _comparable_rows(ovn: EmptyOvn) -> list[FlatRow]:
    """Return the rows without their MAC addresses, and without ACL tiers, which the model's OVN 23.03 lacks."""
    rows = ovn.northbound_rows()
    for acl in rows["ACL"].values():
        acl.pop("tier", None)
    return json.loads(_MAC.sub("MAC", json.dumps(flat_rows(rows, ovn.northbound_schema()))))


def _for_the_topology(chart: list[Object]) -> list[Object]:
    """Return the chart without its Services and pingers, and with the topology's external subnet."""
    for item in chart:
        if object_key(item) == "Deployment/kube-system/kube-ovn-controller":
            item["spec"]["template"]["spec"]["containers"][0]["args"].append(
                "--external-gateway-switch=ovn-external"
            )
    return [
        item for item in chart if item["kind"] != "Service" and item["metadata"]["name"] != "kube-ovn-pinger"
    ]


def _topology_objects() -> list[Object]:
    made = Made()
    for module in (cluster, workload_pods, services, custom):
        module.add(made)
    items = [item for item in made.items if item["kind"] in _KINDS]
    items = [item for item in items if item["kind"] != "Pod" or at(item, "status.phase") == "Running"]
    return [_as_manifest(item) for item in sorted(items, key=lambda item: _KINDS.index(item["kind"]))]


def _as_manifest(item: Object) -> Object:
    metadata = {
        key: item["metadata"][key] for key in ("name", "namespace", "labels") if key in item["metadata"]
    }
    if item["kind"] == "Pod":
        annotations = at(item, "metadata.annotations") or {}
        metadata["annotations"] = {
            key: text for key, text in annotations.items() if not _ALLOCATION.search(key)
        }
    return {
        "apiVersion": item["apiVersion"],
        "kind": item["kind"],
        "metadata": metadata,
        "spec": item.get("spec", {}),
    }


if __name__ == "__main__":
    main()
