"""Names for the northbound rows of OpenStack Neutron and OVN-Kubernetes. Nothing else about them is modelled.

Sources: neutron/common/ovn/constants.py, and the ACL documentation of OVN-Kubernetes.
"""

from collections.abc import Mapping

from ko_tui.ovn.object_ref import ObjectRef

SECURITY_GROUP_DROP = "neutron_pg_drop"
"""The port group whose ACLs drop all that no security group of a Neutron port allows."""

# The external ID with the owner's name, and the owner's kind. The first that fits decides, since a port also names its
# network. A kind names its platform, so that it is never taken for one of Kube-OVN's.
_KINDS = {
    "neutron:security_group_rule_id": "Neutron security group rule",
    "neutron:security_group_id": "Neutron security group",
    "neutron:fip_id": "Neutron floating IP",
    "neutron:port_name": "Neutron port",
    "neutron:router_name": "Neutron router",
    "neutron:network_name": "Neutron network",
    "k8s.ovn.org/name": "OVN-Kubernetes",
    "k8s.ovn.org/owner": "OVN-Kubernetes",
}


def other_platform_owner(name: str, external_ids: Mapping[str, str]) -> ObjectRef | None:
    """Return the object of another platform that a row with this name and these external IDs belongs to, or None."""
    if name == SECURITY_GROUP_DROP:
        return ObjectRef("Neutron default drop", name)
    stated_kind = external_ids.get("k8s.ovn.org/owner-type") or external_ids.get("k8s.ovn.org/kind", "")
    for key, kind in _KINDS.items():
        if key in external_ids:
            return ObjectRef(f"{kind} {stated_kind}".strip(), external_ids[key] or name)
    if external_ids.get("pod") == "true":  # Kube-OVN has the pod's name there
        return ObjectRef("OVN-Kubernetes Pod", name)
    return None


def is_of_other_platform(row: ObjectRef) -> bool:
    """Return whether the owner of a row is one that :func:`other_platform_owner` has named."""
    return row.owner is not None and row.owner.kind.startswith(("Neutron", "OVN-Kubernetes"))
