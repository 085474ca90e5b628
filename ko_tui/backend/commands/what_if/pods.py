"""Write the logical switch ports of a pod that is created, changed or deleted.

Source: Kube-OVN 1.12 to 1.17, pkg/controller/pod.go and pkg/ovs/ovn-nb-logical_switch_port.go.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import NODES, SUBNETS
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.names.kinds import PORT_SETTINGS
from ko_tui.backend.network.policies.node_acls import node_port_group
from ko_tui.backend.network.policies.security_groups import DEFAULT_GROUP, MEMBER_PREFIX
from ko_tui.backend.network.policies.workloads import ovn_nics
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.network.writers.northbound import VENDOR_IDS, NorthboundTransaction
from ko_tui.backend.network.writers.notes import missing_object_notes
from ko_tui.backend.network.writers.ports import port_addresses, port_security, subnet_ports, virtual_ips
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.row_names import gateway_group

NETWORKS_ANNOTATION = "k8s.v1.cni.cncf.io/networks"
NODE_SETTINGS = ("/ingress_rate", "/egress_rate", "/mirror")
"""The suffixes of the annotations that change neither a northbound row nor whether a connection works."""
_SETTINGS_WITH_OTHER_ROWS = (
    "/north_gateway",
    "/eip",
    "/snat",
    "/aaps",
    "/vip",
    "/virtualmachine",
    "-options",
)


def put_pod(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create the ports of a new pod, which must have its addresses, or write the port settings of an existing one.

    Raises UnsupportedChangeError if another annotation of Kube-OVN changes.
    """
    pod = Pod(manifest.as_object())
    changed = {key for key, _ in manifest.old.annotations.items() ^ manifest.annotations.items()}
    nics = ovn_nics(pod)
    # A setting of one NIC makes the controller write those of all.
    changes_ports = bool(manifest.old.name) and _changes_ports(pod, nics, changed)
    for nic in nics:
        transaction.notes += missing_object_notes(
            cluster, "SecurityGroup", nic.security_groups, transaction.findings
        )
        if not manifest.old.name:
            _create_port(cluster, pod, nic, transaction)
        elif changes_ports:
            _change_port(pod, nic, transaction)


def delete_pod(_: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Delete the ports of a pod. Raises UnsupportedChangeError if it also has routes, NAT rules or virtual ports."""
    pod = Pod(manifest.old)
    for nic in ovn_nics(pod):
        for name in sorted(pod.annotations):
            if name.startswith(f"{nic.provider}.kubernetes.io/") and name.endswith(_SETTINGS_WITH_OTHER_ROWS):
                raise cannot_apply(f"--delete {manifest.title}: metadata.annotations.{name}")
        transaction.remove_references(
            "Logical_Switch", nic.switch, "ports", transaction.port_references([nic.lsp])
        )


def put_virtual_parents(cluster: Cluster, switch: str, transaction: NorthboundTransaction) -> None:
    """Write which ports may claim each address in the ``vips`` of a Subnet. The last port stays listed."""
    ports = transaction.database.table("Logical_Switch_Port")
    claims = {
        port["name"]: split_addresses(port["external_ids"].get("vips", ""))
        for port in ports.containing("attach-vips")
        if port["external_ids"].get("ls") == switch
    }
    if not claims:
        return
    for vip in Subnet(cluster.source.get(SUBNETS, "", switch)).spec.vips:
        parents = ",".join(name for name, vips in claims.items() if vip in vips)
        if not parents:
            continue
        for port in ports.containing(f'"{switch}-vip-{vip}"'):
            options = port["options"] | {"virtual-parents": parents}
            transaction.change("Logical_Switch_Port", {"_uuid": port["_uuid"]}, {"options": options})


def _changes_ports(pod: Pod, nics: Sequence[Endpoint], changed: set[str]) -> bool:
    """Return whether a setting of a port is among the changed annotations. Raises UnsupportedChangeError."""
    prefixes = (*(f"{nic.provider}.kubernetes.io/" for nic in nics), NETWORKS_ANNOTATION)
    names = sorted(name for name in changed if name.startswith(prefixes) and not name.endswith(NODE_SETTINGS))
    for name in names:
        if not name.endswith(PORT_SETTINGS):
            raise cannot_apply(f"Pod {pod.key}: metadata.annotations.{name}")
    return bool(names)


def _change_port(pod: Pod, nic: Endpoint, transaction: NorthboundTransaction) -> None:
    for port in transaction.database.find("Logical_Switch_Port", ("external_ids",), record=nic.lsp):
        external_ids = {
            key: "false" if key.startswith(MEMBER_PREFIX) else value
            for key, value in port["external_ids"].items()
            if key not in ("vips", "attach-vips")
        }
        columns = _settings(pod, nic, external_ids | {"security_groups": ""})
        transaction.change("Logical_Switch_Port", {"name": nic.lsp}, columns)


def _settings(pod: Pod, nic: Endpoint, external_ids: Mapping[str, str]) -> dict[str, Any]:
    """Return the port security of a NIC's port, and ``external_ids`` with its security groups and virtual addresses."""
    all_ids = {**external_ids, **{f"{MEMBER_PREFIX}{group}": "true" for group in nic.security_groups}}
    if nic.security_groups:
        all_ids["security_groups"] = "/".join(nic.security_groups)
    if vips := virtual_ips(pod, nic):
        all_ids |= {"vips": ",".join(vips), "attach-vips": "true"}
    return {"port_security": port_security(pod, nic), "external_ids": all_ids}


def _create_port(cluster: Cluster, pod: Pod, nic: Endpoint, transaction: NorthboundTransaction) -> None:
    subnet = Subnet(cluster.source.get(SUBNETS, "", nic.switch))
    flags = controller_flags(cluster)
    settings = subnet_ports(subnet, flags)
    external_ids = {**VENDOR_IDS, "pod": pod.key, "ls": nic.switch}
    if subnet.vpc != flags.cluster_router:
        external_ids[f"{MEMBER_PREFIX}{DEFAULT_GROUP}"] = "false"
    row = {
        "name": nic.lsp,
        "addresses": port_addresses(pod, nic),
        **_settings(pod, nic, external_ids),
        **{column: ("uuid", uuid) for column, uuid in settings.dhcp_options},
    }
    port = transaction.insert("Logical_Switch_Port", row)
    transaction.add_references("Logical_Switch", nic.switch, "ports", [port])
    if settings.in_node_group:
        group = node_port_group(Node(cluster.source.get(NODES, "", nic.node)))
        transaction.add_references("Port_Group", group, "ports", [port])
    if settings.in_gateway_group:
        transaction.add_references("Port_Group", gateway_group(subnet.name, nic.node), "ports", [port])
