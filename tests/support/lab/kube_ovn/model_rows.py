"""``python -m tests.support.lab.kube_ovn.model_rows``: record the real controller's rows for the objects of the
default lab, which loads them (``tests/support/lab/recorded.py``).
"""

import json
import re
from copy import deepcopy

from tests.support.lab.api.store import Object, at
from tests.support.lab.kube_ovn.lab import QUIET_AFTER_RETRY, ControllerLab
from tests.support.lab.kube_ovn.ovn import EmptyOvn
from tests.support.lab.objects import cluster, custom, services, workload_pods
from tests.support.lab.objects.made import Made
from tests.support.lab.places import until
from tests.support.lab.recorded import EXTERNAL_SWITCH_FLAG, RECORDING
from tests.support.recordings import FlatRow, flat_rows, object_key, write_records

# Set by ovn-central's start script (dist/images/start-db.sh), not by the controller.
_CENTRAL_OPTIONS = {"northd_probe_interval": "5000", "use_logical_dp_groups": "true"}
_KINDS = [
    "Namespace",
    "ProviderNetwork",
    "Vlan",
    "Vpc",
    "NetworkAttachmentDefinition",
    "Subnet",
    "SecurityGroup",
    "VirtualMachine",
    "VirtualMachineInstance",
    "Pod",
    "Service",
    "EndpointSlice",
    "NetworkPolicy",
    "OvnEip",
    "ConfigMap",
    "OvnFip",
    "OvnSnatRule",
]
_SERVICE_LABEL = "kubernetes.io/service-name"
_MAC = re.compile(r"\b([0-9a-f]{2}:){5}[0-9a-f]{2}\b")
_ALLOCATION = re.compile(r"\.kubernetes\.io/(allocated|routed)$")


def main() -> None:
    manifests = model_manifests()
    with ControllerLab(base=None, edit_chart=_for_the_topology, datapath=False) as lab:
        lab.cluster.nbctl("set", "NB_Global", ".", *(f"options:{k}={v}" for k, v in _CENTRAL_OPTIONS.items()))
        lab.create(_with_owner_uids(item, lab) for item in manifests if not lab.objects.get(object_key(item)))
        until(lambda: "ovn-external" in lab.cluster.nbctl("lrp-list", "ovn-cluster"), "the external gateway")
        lab.apply(*(item for item in manifests if item["kind"] == "Vpc"))
        # The controller writes these once a minute.
        until(lambda: lab.cluster.nbctl("find", "ACL", "priority=3000"), "the ACLs of the nodes", 120, 1)
        lab.settle(QUIET_AFTER_RETRY)
        write_records(RECORDING, [{"manifests": manifests, "rows": _portable_rows(lab.cluster)}])


def _portable_rows(ovn: EmptyOvn) -> list[FlatRow]:
    """Return the rows without their MAC addresses, and without the columns that OVN 23.03 lacks."""
    rows = ovn.northbound_rows()
    for acl in rows["ACL"].values():
        acl.pop("tier", None)
    for nat in rows["NAT"].values():
        nat.pop("priority", None)
    return json.loads(_MAC.sub("MAC", json.dumps(flat_rows(rows, ovn.northbound_schema()))))


def _for_the_topology(chart: list[Object]) -> list[Object]:
    """Return the chart without its Services and pingers, with the topology's external subnet and KubeVirt's CRDs."""
    for item in chart:
        if object_key(item) == "Deployment/kube-system/kube-ovn-controller":
            item["spec"]["template"]["spec"]["containers"][0]["args"].append(EXTERNAL_SWITCH_FLAG)
    kubevirt = [_as_manifest(item) for item in _model_objects() if at(item, "spec.group") == "kubevirt.io"]
    return kubevirt + [
        item for item in chart if item["kind"] != "Service" and item["metadata"]["name"] != "kube-ovn-pinger"
    ]


def _model_objects() -> list[Object]:
    made = Made()
    for module in (cluster, workload_pods, services, custom):
        module.add(made)
    return made.items


def model_manifests() -> list[Object]:
    """Return the model's objects as a user would create them, in that order."""
    items = [item for item in _model_objects() if item["kind"] in _KINDS]
    # Kubernetes writes the EndpointSlices of a Service with a selector, and ControllerLab those of the API server.
    managed = {"kubernetes", *(item["metadata"]["name"] for item in items if at(item, "spec.selector"))}
    items = [item for item in items if (at(item, "metadata.labels") or {}).get(_SERVICE_LABEL) not in managed]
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
        owners = at(item, "metadata.ownerReferences") or ()
        metadata["ownerReferences"] = [owner for owner in owners if owner["kind"] in _KINDS]
    if item["kind"] == "EndpointSlice":
        metadata["labels"] = {_SERVICE_LABEL: metadata["labels"][_SERVICE_LABEL]}
    return {key: value for key, value in item.items() if key != "status"} | {"metadata": metadata}


def _with_owner_uids(manifest: Object, lab: ControllerLab) -> Object:
    """Return a manifest whose owners have the UIDs that the API server gave them."""
    item = deepcopy(manifest)
    for owner in at(item, "metadata.ownerReferences") or ():
        key = f"{owner['kind']}/{item['metadata']['namespace']}/{owner['name']}"
        owner["uid"] = at(lab.objects.get(key), "metadata.uid")
    return item


if __name__ == "__main__":
    main()
