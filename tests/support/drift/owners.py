"""The objects that ``status`` may name for a mutation. They come from the controller's marks on its rows."""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.access.kinds.services import SwitchLBRule
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import SERVICES
from ko_tui.ovn.ovsdb.rows import Row, many
from tests.support.drift.mutations import Mutation

_POLICY_KINDS = {
    "anp": "AdminNetworkPolicy",
    "banp": "BaselineAdminNetworkPolicy",
    "cnp": "ClusterNetworkPolicy",
    "sg": "SecurityGroup",
}
_PARENTS = {
    "ACL": (("Port_Group", "acls"), ("Logical_Switch", "acls")),
    "Gateway_Chassis": (("Logical_Router_Port", "gateway_chassis"),),
    "Load_Balancer_Health_Check": (("Load_Balancer", "health_check"),),
    "Logical_Router_Policy": (("Logical_Router", "policies"),),
    "Logical_Router_Port": (("Logical_Router", "ports"),),
    "Logical_Router_Static_Route": (("Logical_Router", "static_routes"),),
}
_NAT_KINDS = ("OvnFip", "OvnSnatRule", "OvnDnatRule")


class Owners:
    """An owner is ``KIND NAME`` or ``KIND NAMESPACE/NAME``."""

    def __init__(self, cluster: Cluster) -> None:
        self._northbound = cluster.database("nb")
        self._by_address: dict[str, set[str]] = {}
        for service in cluster.source.list(SERVICES).items:
            for address in service.spec.get("clusterIPs", ()):
                self._add(address, f"Service {service.key}")
        for rule in cluster.source.list(SwitchLBRule.resource).items:
            self._add(rule.spec["vip"], f"SwitchLBRule {rule.name}")
            self._add(rule.spec["vip"], f"Service {rule.spec['namespace']}/slr-{rule.name}")
        for kind in _NAT_KINDS:
            for rule in cluster.source.list(KUBE_OVN_KINDS[kind].resource).items:
                self._add(rule.status["v4Eip"], f"{kind} {rule.name}")
        self._subnets = [subnet.name for subnet in cluster.source.list(Subnet.resource).items]

    def of(self, mutation: Mutation) -> list[str]:
        """Return the owner of the row. For the groups of nodes, which no user has written, a member counts too."""
        owners = set(self._of_row(mutation.table, mutation.row, mutation.member))
        if mutation.table == "Port_Group" and not any("Policy" in owner for owner in owners):
            for uuid in many(mutation.member or mutation.row["ports"]):
                owners.update(self._of_port(self._row("Logical_Switch_Port", uuid)))
        if mutation.kind.startswith("Logical_Router.load_balancer"):
            owners.update(self._of_row("Load_Balancer", self._row("Load_Balancer", mutation.member)))
        return sorted(owners)

    def _add(self, address: str, owner: str) -> None:
        self._by_address.setdefault(address, set()).add(owner)

    def _row(self, table: str, uuid: str) -> Row:
        return self._northbound.table(table).get(uuid) or {}

    def _of_row(self, table: str, row: Row, member: str = "") -> Iterator[str]:
        yield from self._marked(row["external_ids"])
        for parent, column in _PARENTS.get(table, ()):
            for candidate in self._northbound.table(parent).rows():
                if row["_uuid"] in candidate[column]:
                    yield from self._of_row(parent, candidate)
        yield from self._by_table(table, row, member)

    def _by_table(self, table: str, row: Row, member: str) -> Iterator[str]:
        match table:
            case "Logical_Switch":
                yield f"Subnet {row['name']}"
            case "Logical_Router":
                yield f"Vpc {row['name']}"
            case "Logical_Switch_Port":
                yield from self._of_port(row)
            case "Logical_Router_Port":
                yield from (f"Subnet {name}" for name in self._subnets if row["name"].endswith(f"-{name}"))
            case "DHCP_Options":
                yield f"Subnet {row['external_ids']['ls']}"
            case "NAT":
                yield from self._by_address[row["external_ip"]]
            case "Load_Balancer":
                yield from self._of_balancer(row, member)

    def _of_balancer(self, row: Row, member: str) -> Iterator[str]:
        for vip in [member] if member in row["vips"] else row["vips"]:
            yield from self._by_address.get(vip.rpartition(":")[0].strip("[]"), ())
        if member not in row["vips"]:
            name = row["name"]
            yield "Vpc " + ("ovn-cluster" if name.startswith("cluster-") else "-".join(name.split("-")[1:3]))

    def _of_port(self, row: Row) -> Iterator[str]:
        if pod := row["external_ids"].get("pod"):
            yield f"Pod {pod}"
        elif row["name"].startswith("node-"):
            yield f"Node {row['name'].removeprefix('node-')}"
        else:
            yield from (f"Subnet {switch['name']}" for switch in self._switches_of(row))
            for port in self._northbound.table("Logical_Router_Port").rows():
                if port["name"] == row["options"].get("router-port"):
                    yield from self._of_row("Logical_Router_Port", port)

    def _switches_of(self, port: Row) -> Iterator[Row]:
        return (
            row for row in self._northbound.table("Logical_Switch").rows() if port["_uuid"] in row["ports"]
        )

    def _marked(self, ids: dict[str, str]) -> Iterator[str]:
        if ids.get("sg") == "kubeovn_deny_all":
            for group in self._northbound.table("Port_Group").rows():
                if group["external_ids"].get("sg", ids["sg"]) != ids["sg"]:
                    yield from self._marked(group["external_ids"])
                    for uuid in group["ports"]:
                        yield from self._of_port(self._row("Logical_Switch_Port", uuid))
        for key, kind in (_POLICY_KINDS | {"node": "Node", "subnet": "Subnet", "vpc": "Vpc"}).items():
            if key in ids:
                yield f"{kind} {ids[key].partition('/')[0]}"
        if "np" in ids and "node" not in ids:
            yield "NetworkPolicy " + "/".join(ids["np"].split("/")[:2])
