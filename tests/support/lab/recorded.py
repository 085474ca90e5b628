"""What the lab takes from recordings of Kube-OVN 1.16, and every change that it makes to them.

The northbound rows are those that the real controller wrote for the lab's objects. After a change to the objects,
``tests/lab/test_recorded_rows.py`` fails: record again with ``kube_ovn/model_rows.py``. The containers of Kube-OVN's
pods and the status of the Vpcs are from ``recordings/1.16.2``. Pods and NetworkPolicies that tests add get copies of
recorded rows.

Not recorded are the nodes, the IP objects, the other statuses, and the workloads around those containers: ``objects/``
builds them. No controller runs, so a Service that a test adds gets a load balancer of its own. Debian's OVN lacks
Kube-OVN's patches: it ignores their options, such as ``ls_dnat_mod_dl_dst``, and ranks source routes differently.
"""

import json
import lzma
import re
from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from functools import cache
from typing import Any

import msgspec

from tests.support.lab.topology import (
    EIP_TARGET,
    NAMESPACE,
    NODES,
    PODS,
    NetworkPolicy,
    Pod,
    dotted,
    mac,
    pod,
    selected,
)
from tests.support.recordings import FOLDER, FlatRow, Object, read_records
lazy from tests.support.lab.release import RELEASE

RECORDING = FOLDER / "model-rows.json.xz"
EXTERNAL_SWITCH_FLAG = "--external-gateway-switch=ovn-external"
ACL_TIER = 2
_CHART_RECORDING = FOLDER / "recordings" / "1.16.2" / "lab.jsonl.xz"


def topology_rows() -> list[FlatRow]:
    """Return the northbound rows of the topology."""
    (recording,) = read_records(RECORDING)
    return list(_with_tiers(_with_ipv6_nodes(map(_with_mac, recording["rows"]))))


def _with_mac(row: FlatRow) -> FlatRow:
    """Return a row with the topology's MAC address in place of the recording's placeholder."""
    table, name, column, _ = row
    if table == "DHCP_Options":
        name = f"dhcp {row[3]['external_ids']['ls']}"
    elif column == "nat":
        name = next(each.lsp for each in PODS if EIP_TARGET in each.ips)
    return _replaced(row, {"MAC": mac(name)})


def _with_ipv6_nodes(rows: Iterable[FlatRow]) -> Iterator[FlatRow]:
    """Yield the rows for dual-stack nodes. The recorded nodes had no IPv6 InternalIP.

    It replaces the join address in the node's ACLs, and gets a policy route like that of the IPv4 one. Source:
    Kube-OVN 1.16.2, checkAndUpdateNodePortGroup and handleAddNode in pkg/controller/node.go.
    """
    routes = {f"ip4.dst == {node.ip}": node for node in NODES}
    for row in rows:
        _, _, column, member = row
        yield _replaced(row, {node.join6: node.ip6 for node in NODES}) if column == "acls" else row
        if column == "policies" and (node := routes.get(member["match"])):
            yield _replaced(row, {"ip4": "ip6", '"4"': '"6"', node.ip: node.ip6, node.join4: node.join6})


def _with_tiers(rows: Iterable[FlatRow]) -> Iterator[FlatRow]:
    """Yield the rows with the tiers that the other recordings of 1.16 show: 2, and 3 for an ACL's second copy."""
    previous = None
    for row in rows:
        tier = ACL_TIER + 1 if row == previous else ACL_TIER
        yield [*row[:3], {**row[3], "tier": tier}] if row[2] == "acls" else row
        previous = row


def for_schema(rows: Iterable[FlatRow], schema: Object) -> Iterator[FlatRow]:
    """Yield the rows without what an older OVN lacks: ACL tiers, and the selection field ipv6_src."""
    has_tiers = "tier" in schema["tables"]["ACL"]["columns"]
    has_ipv6_selection = "ipv6_src" in str(schema["tables"]["Load_Balancer"]["columns"]["selection_fields"])
    for table, name, column, member in deepcopy(list(rows)):
        if column == "acls" and not has_tiers and member.pop("tier") != ACL_TIER:
            continue
        if not column and "selection_fields" in member and not has_ipv6_selection:
            member["selection_fields"].remove("ipv6_src")
        if not column and "tag" in member and _erases_tags():
            member["tag_request"] = member["tag"]
        yield [table, name, column, member]


def _erases_tags() -> bool:
    """Return whether ovn-northd erases a VLAN tag that has no request."""
    return RELEASE >= "26.09"


def pod_rows(new: Pod) -> list[FlatRow]:
    """Return the rows of another pod, without port security, made from those of a recorded pod of its VPC."""
    template = pod("vpc2/tenant-a" if new.subnet == "vpc2-net" else "default/server")
    names = dict(zip(_pod_names(template), _pod_names(new), strict=True))
    rows = _replaced([row for row in topology_rows() if template.lsp in row], names)
    next(row[3] for row in rows if not row[2]).pop("port_security")
    return rows


def _pod_names(of: Pod) -> tuple[str, ...]:
    return of.lsp, of.key, of.mac, " ".join(of.ips), of.subnet, dotted(of.subnet), dotted(of.node)


def policy_rows(policy: NetworkPolicy) -> list[FlatRow]:
    """Return the rows of another NetworkPolicy, made from those of prod/np1."""
    group = dotted(f"{policy.name}.{policy.namespace}")
    names = {
        "np1.prod": group,
        "prod/np1": f"{policy.namespace}/{policy.name}",
        "tcp.dst == 80": f"{policy.protocol.lower()}.dst == {policy.port}",
    }
    rows = _replaced(
        [row for row in topology_rows() if row[1].startswith("np1.prod") and row[2] != "ports"], names
    )
    peers = selected(policy.peer_namespace, policy.peers)
    addresses = [ip for peer in peers for nic in (peer, *peer.nics) for ip in nic.ips]
    for _, name, _, columns in rows:
        if ".allow." in name:
            columns["addresses"] = [ip for ip in addresses if (":" in ip) == ("IPv6" in name)]
    pods = selected(policy.namespace, policy.pods)
    if not any(":" in ip for each in pods for ip in each.ips):
        rows = [row for row in rows if not re.search("IPv6|icmp6", str(row))]
    ports = [port for each in pods for port in (each.lsp, *map(each.nic_lsp, each.nics))]
    return rows + [["Port_Group", group, "ports", port] for port in ports]


def chart_container(kind: str, name: str) -> Object:
    """Return the container of one of Kube-OVN's workloads, for three database members instead of one."""
    (container,) = _chart_objects()[f"{kind}/{NAMESPACE}/{name}"]["spec"]["template"]["spec"]["containers"]
    container = _replaced(container, {NODES[0].ip: ",".join(node.ip for node in NODES)})
    if name == "kube-ovn-controller":
        container["args"].remove("--nodepg-probe-time=1440")  # set only to record cases
        container["args"].append(EXTERNAL_SWITCH_FLAG)
    return container


def vpc_status(name: str) -> Object:
    """Return the status of the default Vpc, or that of a recorded custom Vpc under this name."""
    objects = _chart_objects()
    return _replaced(objects.get(f"Vpc//{name}", objects["Vpc//ten-a"])["status"], {"ten-a": name})


@cache
def _chart_objects() -> dict[str, Object]:
    with lzma.open(_CHART_RECORDING) as file:
        return msgspec.json.decode(file.readline())["objects"]


def _replaced(value: Any, texts: Mapping[str, str]) -> Any:
    """Return a copy of a JSON value in which the texts are replaced, in one pass."""
    pattern = "|".join(map(re.escape, texts))
    return json.loads(re.sub(pattern, lambda found: texts[found[0]], json.dumps(value)))
