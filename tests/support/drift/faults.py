"""Faults for the cluster of ``cluster.py``, each with a connection that it changes and the object at fault."""

from collections.abc import Sequence
from typing import Literal, NamedTuple

from tests.support.causes.breaks import Step, delete, patch, policy
from tests.support.drift.cluster import INTERNET, OUTSIDE, pod


class Shell(NamedTuple):
    """A script for the northbound leader (``nb``), a node, or a pod (``NAMESPACE/NAME``)."""

    place: str
    script: str


class Fault(NamedTuple):
    """``change`` breaks ``connection``, or opens it. Northbound rows are restored afterwards; ``repair`` does the rest.

    ``owners`` are the objects of which ``status`` must name one; there is none if the objects intend the change.
    ``pod`` is the one to ask ``pods`` and ``why`` about; by default the source. ``seen_in`` is where the fault leaves a
    mark: in the databases, or only in the live cluster.
    """

    name: str
    connection: str
    owners: Sequence[str]
    change: Sequence[Step | Shell]
    repair: Sequence[Step | Shell] = ()
    pod: str = ""
    seen_in: Literal["databases", "cluster"] = "databases"

    @property
    def victim(self) -> str:
        return self.pod or self.connection.split()[0]


def nbctl(*commands: str) -> list[Step | Shell]:
    return [Shell("nb", "\n".join(f"ovn-nbctl {command}" for command in commands))]


def uuid(table: str, *conditions: str) -> str:
    quoted = " ".join(f"'{condition}'" for condition in conditions)
    return f"$(ovn-nbctl --bare --columns=_uuid find {table} {quoted})"


def address(port: str) -> str:
    return f"$(ovn-nbctl lsp-get-addresses {port} | cut -d ' ' -f 2)"


def leave_group(group: str, port: str) -> list[Step | Shell]:
    return nbctl(f"remove Port_Group {group} ports {uuid('Logical_Switch_Port', f'name={port}')}")


def set_acls(group: str, action: str, setting: str) -> list[Step | Shell]:
    acls = uuid("ACL", f"external_ids:parent={group}", f"action={action}", "direction=to-lport")
    return [Shell("nb", f"for acl in {acls}; do ovn-nbctl set ACL $acl {setting}; done")]


def on_interface(node: str, port: str, command: str) -> list[Step | Shell]:
    """Return a script with ``$name`` set to the interface of a pod."""
    find = f"ovs-vsctl --bare --columns=name find Interface external_ids:pod_name={port}"
    return [Shell(node, f"name=$({find}); {command}")]


WORKER, WORKER2 = "kube-ovn-worker", "kube-ovn-worker2"
CLIENT = "default/client shop/web-2 tcp 8080"
PLAIN = "vms/plain priv/vault tcp 80"
GUEST = "vms/guest priv/vault tcp 80"
DNS = "default/client svc/kube-system/kube-dns udp 53"
WEB = "9lives/cat svc/shop/web tcp 80"
BACK = "prod/front-1 prod/back-2 tcp 5432"
NOT_BACK = "default/client prod/back-2 tcp 5432"
LEDGER = "default/caller default/ledger tcp 5432"
PEER = "tenant-a/a1 tenant-b/b1 tcp 80"
POLICY = ["NetworkPolicy prod/back"]
_PEER_ROUTE = uuid("Logical_Router_Static_Route", "nexthop=169.254.0.2")
_WEB_VIP = """Load_Balancer cluster-tcp-loadbalancer 'vips:"10.96.0.100:80"=\""""
_BACK_PEERS = "Address_Set back.prod.ingress.allow.IPv4.0 addresses"
_UNRELATED = "acl-add attach-net to-lport 900 'udp.dst == 9' drop"
_DENY = policy("shop/deny", "web", ingress=[])
_BENCH = pod("lab/bench", 1, app="bench")
_INNER = pod("closed/inner", 1, app="inner")
_DEFAULT_ROUTE = "ip route replace default via 10.30.0.1 dev eth0 onlink"

FAULTS = [
    # Ports
    Fault("port security has another address", GUEST, ["Pod vms/guest"],
          nbctl("lsp-set-port-security guest.vms '02:00:00:00:be:ef 10.30.0.99'")),
    Fault("port has another MAC", PLAIN, ["Pod vms/plain"],
          nbctl("lsp-set-addresses plain.vms '02:00:00:00:be:ef 10.30.0.3'")),
    Fault("port is on another switch", PLAIN, ["Pod vms/plain"],
          nbctl("remove Logical_Switch vm-net ports {0} -- add Logical_Switch priv-net ports {0}".format(
              uuid("Logical_Switch_Port", "name=plain.vms")))),
    Fault("port is disabled", PLAIN, ["Pod vms/plain"], nbctl("lsp-set-enabled plain.vms disabled")),
    Fault("port has another address", PLAIN, ["Pod vms/plain"],
          [Shell("nb", "set -- $(ovn-nbctl lsp-get-addresses plain.vms)\n"
                       'ovn-nbctl lsp-set-addresses plain.vms "$1 10.30.0.99" -- lsp-set-port-security plain.vms '
                       '"$1 10.30.0.99"')]),
    Fault("port is requested on another node", PLAIN, ["Pod vms/plain"],
          nbctl(f"set Logical_Switch_Port plain.vms options:requested-chassis={WORKER}")),
    Fault("router port is disabled", PLAIN, ["Subnet vm-net", "Vpc ovn-cluster"],
          nbctl("lrp-set-enabled ovn-cluster-vm-net disabled")),
    Fault("router port has another address", PLAIN, ["Subnet vm-net"],
          nbctl("set Logical_Router_Port ovn-cluster-vm-net networks=10.39.0.1/24")),
    Fault("switch is not connected to its router", PLAIN, ["Subnet vm-net"], nbctl("lsp-del vm-net-ovn-cluster")),
    # Policies
    Fault("policy has no ACLs", NOT_BACK, POLICY, nbctl("clear Port_Group back.prod acls"), pod="prod/back-2"),
    Fault("policy lacks a pod", NOT_BACK, POLICY, leave_group("back.prod", "back-2.prod"), pod="prod/back-2"),
    Fault("policy has no port group", NOT_BACK, POLICY, nbctl("pg-del back.prod"), pod="prod/back-2"),
    Fault("policy lacks a peer", BACK, POLICY,
          nbctl(f"remove {_BACK_PEERS} {address('front-1.prod')}", _UNRELATED),
          pod="prod/back-2"),
    Fault("policy has a stale peer", NOT_BACK, POLICY,
          nbctl(f"add {_BACK_PEERS} {address('client.default')}"), pod="prod/back-2",
          ),
    Fault("policy has a pod that it does not select", CLIENT, POLICY,
          nbctl(f"add Port_Group back.prod ports {uuid('Logical_Switch_Port', 'name=web-2.shop')}"), pod="shop/web-2"),
    Fault("ACL has a lower priority", BACK, POLICY, set_acls("back.prod", "allow-related", "priority=5"),
          pod="prod/back-2"),
    Fault("admin policy lacks a peer", "9lives/cat bank/safe tcp 80", ["AdminNetworkPolicy bank"],
          nbctl("clear Address_Set bank.ingress.2.deny.cat.IPv4 addresses"), pod="bank/safe"),
    Fault("baseline policy has no ACLs", "shop/canary lab/bench tcp 5432", ["BaselineAdminNetworkPolicy default"],
          nbctl("clear Port_Group default acls"), pod="lab/bench"),
    Fault("cluster policy lacks a pod", "9lives/cat edge/proxy tcp 80", ["ClusterNetworkPolicy edge"],
          leave_group("edge", "proxy.edge"), pod="edge/proxy"),
    Fault("security group lacks a pod", LEDGER, ["SecurityGroup ledger"],
          leave_group("ovn.sg.ledger", "ledger.default"), pod="default/ledger"),
    Fault("pod is in the deny-all group", PLAIN, ["Pod vms/plain", "SecurityGroup kubeovn_deny_all"],
          nbctl(f"add Port_Group ovn.sg.kubeovn_deny_all ports {uuid('Logical_Switch_Port', 'name=plain.vms')}")),
    Fault("private subnet has no ACLs", "priv/vault closed/inner tcp 80", ["Subnet closed-net"],
          nbctl("clear Logical_Switch closed-net acls"), pod="closed/inner"),
    Fault("ACL by hand drops DNS", DNS, ["Subnet ovn-default", "ACL no-dns", "Service kube-system/kube-dns"],
          nbctl("--name=no-dns acl-add ovn-default to-lport 3000 'udp.dst == 53' drop")),
    # Services
    Fault("Service has no VIP", WEB, ["Service shop/web"],
          nbctl("lb-del cluster-tcp-loadbalancer 10.96.0.100:80", _UNRELATED)),
    Fault("Service has an old backend", WEB, ["Service shop/web"], nbctl(f"set {_WEB_VIP}10.16.0.99:8080\"'")),
    Fault("load balancer is off a switch", "vms/plain svc/shop/web tcp 80", ["Subnet vm-net"],
          nbctl("ls-lb-del vm-net cluster-tcp-loadbalancer")),
    Fault("load balancer of DNS is deleted", DNS, ["Service kube-system/kube-dns", "Vpc ovn-cluster"],
          nbctl("lb-del cluster-udp-loadbalancer")),
    Fault("Service lost its endpoints", WEB, ["Service shop/web"],
          [patch("svc/web", "shop", selector={"app": "none"})], [patch("svc/web", "shop", selector={"app": "web"})]),
    # Routes and NAT
    Fault("pod is not in its gateway's group", f"vms/plain {INTERNET} icmp", ["Pod vms/plain", "Subnet vm-net"],
          leave_group("vm.net.kube.ovn.worker2", "plain.vms")),
    Fault("gateway has no router policy", f"central/batch {INTERNET} icmp", ["Subnet central-net"],
          nbctl("lr-policy-del ovn-cluster 29000 'ip4.src == 10.18.0.0/24'")),
    Fault("router policy by hand drops", PLAIN, ["Vpc ovn-cluster"],
          nbctl("lr-policy-add ovn-cluster 32500 'ip4.src == 10.30.0.0/24' drop")),
    Fault("route is deleted", "tenant-b/b1 tenant-a/a1 tcp 80", ["Vpc ten-b"],
          nbctl("lr-route-del ten-b 10.50.0.0/24", _UNRELATED)),
    Fault("route is in another table", PEER, ["Vpc ten-a"],
          nbctl(f"set Logical_Router_Static_Route {_PEER_ROUTE} route_table=other")),
    Fault("SNAT rule is deleted", f"tenant-a/a2 {OUTSIDE} icmp", ["OvnSnatRule out"],
          nbctl("lr-nat-del ten-a snat 10.51.0.0/24")),
    # Nodes and pods
    Fault("binding is lost", PLAIN, ["Pod vms/plain"],
          on_interface(WORKER2, "plain", "ovs-vsctl remove Interface $name external_ids iface-id"),
          on_interface(WORKER2, "plain", "ovs-vsctl set Interface $name external_ids:iface-id=plain.vms")),
    Fault("another node has the binding", PLAIN, ["Pod vms/plain"],
          [*on_interface(WORKER2, "plain", "ovs-vsctl remove Interface $name external_ids iface-id"),
           Shell(WORKER, "ovs-vsctl add-port br-int old -- set Interface old type=internal "
                         "external_ids:iface-id=plain.vms")],
          [Shell(WORKER, "ovs-vsctl del-port old"),
           *on_interface(WORKER2, "plain", "ovs-vsctl set Interface $name external_ids:iface-id=plain.vms")]),
    Fault("address is removed in the pod", PLAIN, ["Pod vms/plain"],
          [Shell("vms/plain", "ip addr del 10.30.0.3/24 dev eth0")],
          [Shell("vms/plain", f"ip addr add 10.30.0.3/24 dev eth0; {_DEFAULT_ROUTE}")], seen_in="cluster"),
    # The objects intend these.
    Fault("new policy denies", CLIENT, [], [_DENY], delete(_DENY), pod="shop/web-2"),
    Fault("pod is recreated", "default/client lab/bench tcp 80", [], [*delete(_BENCH), _BENCH], pod="lab/bench"),
    # Last, since its neighbours may learn the wrong MAC address.
    Fault("pod has its gateway's address", "closed/inner central/batch tcp 80", ["Pod closed/inner"],
          [*delete(_INNER), pod("closed/inner", 1, {"ovn.kubernetes.io/ip_address": "10.31.0.1"}, app="inner")],
          [*delete(_INNER), _INNER]),
]  # fmt: skip
