"""The endpoints that the traces of one pod need, so that not all pods have to be listed."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.access.cluster.inventory import object_id
from ko_tui.backend.access.source import PODS, Cancel
from ko_tui.backend.commands.status.tracing import target_services
from ko_tui.backend.model.names.lookup import nics_by_port_binding
from ko_tui.backend.network.policies.acls import DROPS
from ko_tui.backend.network.policies.workloads import MAX_NAMESPACES
from ko_tui.backend.network.policies.written_rows.acls import is_by_hand
from ko_tui.backend.network.services.endpoints import backend_addresses
from ko_tui.ovn.explain.objects import pod_of_port
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.row_names import SECURITY_GROUP_PREFIX
from ko_tui.util.regex import regex

# OVN does not allow || next to && without parentheses, so this term applies to the whole match (ovn-sb(5)).
_AT_GROUP = regex(r"(in|out)port == @([\w.]+)(?: &&|$)")


def with_target_backends(cluster: Cluster, endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    """Return some endpoints, which include all Services, with the pods of DNS and of the API server."""
    addresses = {ip for service in target_services(endpoints) for ip in backend_addresses(cluster, service)}
    return [*endpoints, *nics_by_port_binding(cluster, addresses)]


def with_filtered_senders(
    cluster: Cluster, nics: Sequence[Endpoint], known: Iterable[Endpoint], cancel: Cancel | None
) -> list[Endpoint] | None:
    """Return a pod's NICs with the endpoints whose packets to them an ACL may drop; None stands for all.

    ``known`` includes all nodes. Raises ClusterError.
    """
    ports = _filtered_ports(cluster, {nic.lsp for nic in nics}, {nic.switch for nic in nics}, cancel)
    if ports is None:
        return None
    owners = [pod_of_port(port) for port in ports if "." in port]  # None if the pod's name has a dot
    namespaces = {owner.namespace for owner in owners if owner}
    if None in owners or len(namespaces) > MAX_NAMESPACES:
        candidates = list(cluster.inventory(cancel=cancel).endpoints)
    else:
        lists = cluster.pool.map(
            lambda name: cluster.source.list(PODS, namespace=name).items, sorted(namespaces)
        )
        candidates = [*known, *(nic for pod in chain.from_iterable(lists) for nic in pod_endpoints(pod))]
    senders = {object_id(endpoint) for endpoint in candidates if endpoint.lsp in ports}
    return [*(endpoint for endpoint in candidates if object_id(endpoint) in senders), *nics]


def _filtered_ports(
    cluster: Cluster, receivers: Collection[str], switches: Collection[str], cancel: Cancel | None
) -> set[str] | None:
    """Return the ports at which an ACL may drop packets for ``receivers``, which are on ``switches``; None for all."""
    northbound = cluster.database("nb", cancel=cancel)
    groups: dict[str, set[str]] = {"in": set(), "out": set()}
    others: set[str] = set()
    of_pod_policies = _pod_policy_groups(northbound)
    for acl in northbound.table("ACL").rows(("action", "match", "external_ids")):
        if acl["action"] not in DROPS:
            continue
        term = _AT_GROUP.match(acl["match"])
        if term is None:
            others.add(acl["_uuid"])
        elif term[1] == "out" or term[2] not in of_pod_policies or is_by_hand(acl):
            groups[term[1]].add(term[2])
    southbound = cluster.database("sb", cancel=cancel)
    if any(port in receivers for port in _members(southbound, groups["out"])):
        return None
    on_switches = _ports_behind(northbound, others, switches)
    return None if on_switches is None else on_switches.union(_members(southbound, groups["in"]))


def _pod_policy_groups(northbound: Database) -> set[str]:
    """Return the port groups of NetworkPolicies and SecurityGroups. What they block on egress does not count."""
    groups = northbound.table("Port_Group").rows(("name", "external_ids"))
    return {
        group["name"]
        for group in groups
        if "np" in group["external_ids"] or group["name"].startswith(SECURITY_GROUP_PREFIX)
    }


def _members(southbound: Database, groups: Collection[str]) -> Iterator[str]:
    """Yield the ports of port groups. In the southbound database, their names begin with the key of a datapath."""
    for group in southbound.table("Port_Group").rows(("name", "ports")):
        if group["name"].partition("_")[2] in groups:
            yield from many(group["ports"])


def _ports_behind(northbound: Database, acls: set[str], own_switches: Collection[str]) -> set[str] | None:
    """Return the ports of the switches that have these ACLs; None if one is on a port group or an own switch."""
    switches = northbound.table("Logical_Switch").rows(("name", "acls", "ports"))
    others = [row for row in switches if row["name"] not in own_switches and acls.intersection(row["acls"])]
    if acls.difference(acl for switch in others for acl in switch["acls"]):
        return None
    table = northbound.table("Logical_Switch_Port")
    ports = (table.get(uuid, ("name",)) for switch in others for uuid in switch["ports"])
    return {port["name"] for port in ports if port}
