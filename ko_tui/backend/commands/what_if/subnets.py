"""Write a Subnet or a Vlan, and the Vpcs that this affects. Source: Kube-OVN 1.14 to 1.16, pkg/controller."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.ipam import holders_in
from ko_tui.backend.network.writers.logical_switches import put_switch, remove_switch
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling
from ko_tui.backend.network.writers.topology_rows import SWITCH, SWITCH_PORT, is_ovn_subnet
from ko_tui.backend.network.writers.vpc_external import put_external_ports
from ko_tui.backend.network.writers.vpcs import sync_vpc
from ko_tui.ovn.addresses import in_networks
from ko_tui.texts.i18n import tr

_NODE_FIELDS = ("natOutgoing", "natOutgoingPolicyRules", "externalEgressGateway", "policyRoutingTableID")
_UNWATCHED_FIELDS = frozenset(
    {
        "allowEWTraffic",
        "default",
        "disableGatewayCheck",
        "disableInterConnection",
        "enableExternalLBAddress",
        "externalEgressGateway",
        "gatewayNodeSelectors",
        "mtu",
        "policyRoutingPriority",
        "policyRoutingTableID",
        "provider",
    }
)
"""Before 1.16, the controller does not react to a change of these fields."""


def put_subnet(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the switch of a Subnet, with its router port, gateway, load balancers and ACLs."""
    subnet = Subnet(manifest.as_object())
    changed = manifest.changed_fields
    with reconciling(cluster, manifest, transaction) as work:
        work.report_node_fields(*_NODE_FIELDS)
        if work.release < (1, 16) and changed and changed <= _UNWATCHED_FIELDS:
            work.notes.append(
                tr(
                    "This release of Kube-OVN applies {fields} only with the next change of {name}.",
                    fields=[f"spec.{name}" for name in sorted(changed)],
                    name=manifest.title,
                )
            )
            return
        if {"cidrBlock", "gateway"} & changed and not manifest.is_new:
            _note_old_addresses(work, subnet)
        put_switch(work, subnet)
        if is_ovn_subnet(subnet) and (manifest.is_new or {"vpc", "u2oInterconnection"} & changed):
            _sync_vpcs(work, subnet)


def delete_subnet(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the rows of a Subnet in which no address is in use."""
    subnet = Subnet(manifest.old)
    with reconciling(cluster, manifest, transaction) as work:
        remove_switch(work, subnet)
        if is_ovn_subnet(subnet) and (vpc := work.object(Vpc, subnet.vpc)):
            sync_vpc(work, vpc, vpc)


def _note_old_addresses(work: Reconciliation, subnet: Subnet) -> None:
    pods = [holder.addresses for holder in holders_in(work.cluster, subnet) if isinstance(holder, IP)]
    is_outside = any(
        not in_networks(address, subnet.spec.cidr_block) for addresses in pods for address in addresses
    )
    if is_outside or (pods and "gateway" in work.manifest.changed_fields):
        work.notes.append(
            tr(
                "The pods of Subnet {name} keep their addresses and gateway until they are recreated.",
                name=subnet.name,
            )
        )


def _sync_vpcs(work: Reconciliation, subnet: Subnet) -> None:
    """Write the Subnet's Vpc again, and connect the Vpcs that have been waiting for it as their external network."""
    for vpc in work.objects(Vpc):
        external = vpc.spec.extra_external_subnets or [work.flags.external_gateway_switch]
        if vpc.name == subnet.vpc:
            sync_vpc(work, vpc, vpc)
        elif subnet.name in external:
            put_external_ports(work, vpc)


def put_vlan(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the tag of a Vlan's localnet ports, and the Subnets that have been waiting for it."""
    with reconciling(cluster, manifest, transaction) as work:
        work.report_node_fields("id", "provider")
        for subnet in work.objects(Subnet):
            if subnet.spec.vlan != manifest.name:
                continue
            if port := work.draft.named(SWITCH_PORT, f"localnet.{subnet.name}"):
                port["tag"] = Vlan(manifest.as_object()).tag
            elif subnet.spec.gateway and not work.draft.named(SWITCH, subnet.name):
                put_switch(work, subnet)
