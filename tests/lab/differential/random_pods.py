"""A random cluster as Kube-OVN lays it out, with flows from the real ovn-northd, saved as a snapshot.

It has few kinds of pods and many of each, so that most pairs share a trace, and some of each feature that separates
them: source routes by node, NetworkPolicies, security groups, Services, NAT rules, and rules that name single pods.
"""

import json
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from ko_tui.backend.access.snapshot.archive import FORMAT, SavedObjects, SnapshotManifest, write_archive
from tests.lab.differential.model import mac
from tests.lab.differential.ovn import ScratchOvn
from tests.support.lab.objects.parts import Object, new

ROUTER = "ovn-cluster"
NODES = ("n1", "n2", "n3")
APPS = ("web", "db", "job")
OUTSIDE = "198.51.100.7"
_GROUPS = {
    "Pod": "v1",
    "Node": "v1",
    "Service": "v1",
    "Namespace": "v1",
    "EndpointSlice": "discovery.k8s.io/v1",
    "NetworkPolicy": "networking.k8s.io/v1",
    "SecurityGroup": "kubeovn.io/v1",
    "Subnet": "kubeovn.io/v1",
    "Vpc": "kubeovn.io/v1",
}


class Pod(NamedTuple):
    name: str
    app: str
    subnet: int
    node: str
    ip: str
    mac: str
    in_security_group: bool

    @property
    def port(self) -> str:
        return f"{self.name}.shop"


class RandomPods:
    """Makes the cluster of a seed. ``destinations`` are the words of ``why`` for what is not a pod or node."""

    def __init__(self, seed: int, count: int) -> None:
        self.random = random = Random(seed)
        self.pods = [
            Pod(
                f"p{number}",
                random.choice(APPS),
                subnet := random.choice((1, 1, 2)),
                random.choice(NODES),
                f"10.{subnet}.0.{number + 10}",
                mac(number + 1000),
                random.random() < 0.15,
            )
            for number in range(count)
        ]
        self.destinations = [f"{OUTSIDE} tcp 80"]
        self._commands: list[Sequence[str]] = []
        self._objects: list[Object] = []
        for make in (self._network, self._nodes, self._pods, self._policies, self._security_group):
            make()
        for make in (self._services, self._nat, self._single_rules, self._similar_services):
            make()

    def build(self, ovn: ScratchOvn) -> None:
        """Write the rows, and bind the ports."""
        assert ovn.nbctl("--wait=sb", *_joined(self._commands)) is not None
        assert ovn.sbctl(*_joined(self._chassis_commands())) is not None
        bindings = [(pod.port, pod.node) for pod in self.pods[:-1]]  # the last one stays unbound
        bindings += [*((f"node-{node}", node) for node in NODES), (f"cr-{ROUTER}-ext", NODES[0])]
        assert ovn.sbctl(*_joined(("lsp-bind", *binding) for binding in bindings)) is not None
        ovn.settle()

    def save(self, path: Path) -> None:
        """Let ovn-northd write the flows, and save the cluster."""
        with ScratchOvn() as ovn:
            self.build(ovn)
            backup = ["ovsdb-client", "backup", ovn.remote("nb")]
            databases = {"sb": ovn.southbound(), "nb": subprocess.check_output(backup)}
        with write_archive(path) as archive:
            for name, content in databases.items():
                archive.add(f"db/{name}.db", content)
            for number, (kind, api) in enumerate(_GROUPS.items()):
                items = json.dumps([item for item in self._objects if item["kind"] == kind])
                group, _, version = api.rpartition("/")
                plural = f"{kind.lower()}s".replace("ys", "ies")
                member = archive.add(f"objects/{number}.json", items.encode())
                archive.objects.append(SavedObjects(group, version, plural, member=member))
            archive.finish(SnapshotManifest(FORMAT, "2026-01-01T00:00:00Z"))

    def _chassis_commands(self) -> Iterable[Sequence[str]]:
        for number, node in enumerate(NODES, 1):
            yield "chassis-add", node, "geneve", f"127.0.0.{number}"
            yield "set", "Chassis", node, f"hostname={node}", "other_config:ct-no-masked-label=true"

    def _nb(self, *words: str) -> None:
        self._commands.append(words)

    def _add(self, kind: str, name: str, namespace: str = "", **parts: Any) -> None:
        self._objects.append(new(_GROUPS[kind], kind, name, namespace, **parts))

    def _chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def _group(self, name: str, pods: Iterable[Pod]) -> None:
        self._nb("pg-add", name, *(pod.port for pod in pods))

    def _acl(self, group: str, direction: str, priority: int, match: str, action: str) -> None:
        after_lb = ["--apply-after-lb"] if direction == "from-lport" else []
        self._nb(*after_lb, "--type=port-group", "acl-add", group, direction, str(priority), match, action)

    def _network(self) -> None:
        self._nb("lr-add", ROUTER)
        self._add("Vpc", ROUTER, spec={})
        self._add("Namespace", "shop")
        networks = {"net1": "10.1.0", "net2": "10.2.0", "join": "100.64.0", "ext": "172.30.0"}
        for number, (switch, network) in enumerate(networks.items()):
            port = f"{switch}-{ROUTER}"
            self._nb("ls-add", switch)
            self._nb("lrp-add", ROUTER, f"{ROUTER}-{switch}", mac(number + 1), f"{network}.1/24")
            self._nb("lsp-add", switch, port)
            self._nb("lsp-set-type", port, "router")
            self._nb("lsp-set-addresses", port, "router")
            self._nb("lsp-set-options", port, f"router-port={ROUTER}-{switch}")
            self._add("Subnet", switch, spec={"cidrBlock": f"{network}.0/24", "vpc": ROUTER})
            if switch != "net2" or self._chance(0.7):  # without it, the source routes decide inside too
                self._nb("lr-policy-add", ROUTER, "31000", f"ip4.dst == {network}.0/24", "allow")
        self._nb("lsp-add", "ext", "localnet.ext")
        self._nb("set", "Logical_Switch_Port", "localnet.ext", "type=localnet", "addresses=unknown")
        self._nb("lsp-set-options", "localnet.ext", "network_name=ext")
        self._nb("lrp-set-gateway-chassis", f"{ROUTER}-ext", NODES[0])
        self._nb("lr-route-add", ROUTER, "0.0.0.0/0", "100.64.0.1")

    def _nodes(self) -> None:
        for number, node in enumerate(NODES, 2):
            address = f"100.64.0.{number}"
            self._nb("lsp-add", "join", f"node-{node}")
            self._nb("lsp-set-addresses", f"node-{node}", f"{mac(number + 100)} {address}")
            notes = _annotations("join", address, mac(number + 100), port_name=f"node-{node}")
            self._add("Node", node, annotations=notes, status={})

    def _pods(self) -> None:
        secured = self._chance(0.5)
        for pod in self.pods:
            self._nb("lsp-add", f"net{pod.subnet}", pod.port)
            self._nb("lsp-set-addresses", pod.port, f"{pod.mac} {pod.ip}")
            if secured or pod.in_security_group:
                self._nb("lsp-set-port-security", pod.port, f"{pod.mac} {pod.ip}")
            groups = {"security_groups": "sg"} if pod.in_security_group else {}
            self._add(
                "Pod",
                pod.name,
                "shop",
                labels={"app": pod.app},
                annotations=_annotations(f"net{pod.subnet}", pod.ip, pod.mac, **groups),
                spec={"nodeName": pod.node, "containers": [{"name": "c", "ports": [{"containerPort": 80}]}]},
                status={
                    "phase": "Running",
                    "podIP": pod.ip,
                    "conditions": [{"type": "Ready", "status": "True"}],
                },
            )
        for number, node in enumerate(NODES, 2):
            self._node_groups(node, f"100.64.0.{number}")

    def _node_groups(self, node: str, address: str) -> None:
        """Add the ACLs of a node, and the source routes of distributed gateways. Some pods are missing in them."""
        pods = [pod for pod in self.pods if pod.node == node and self._chance(0.9)]
        group = f"node.{node}"
        self._group(group, pods)
        self._acl(
            group, "to-lport", 3000, f"ip4.src == {address} && ip4.dst == ${group}_ip4", "allow-related"
        )
        self._acl(
            group, "from-lport", 3000, f"ip4.dst == {address} && ip4.src == ${group}_ip4", "allow-related"
        )
        for subnet in (1, 2):
            self._group(f"net{subnet}.{node}", (pod for pod in pods if pod.subnet == subnet))
            action = ("reroute", address) if self._chance(0.85) else ("drop",)
            self._nb("lr-policy-add", ROUTER, "29000", f"ip4.src == $net{subnet}.{node}_ip4", *action)

    def _policies(self) -> None:
        directions = (("ingress", "to-lport", "outport", "src"), ("egress", "from-lport", "inport", "dst"))
        for app in APPS:
            direction, acl, port_field, side = directions[self._chance(0.25)]
            peer = self.random.choice(APPS)
            port = self.random.choice((80, 80, 81))
            group = f"{app}.shop"
            allow = f"{group}.{direction}.allow.IPv4.0"
            # The controller may lag: the set then lacks a pod that has the labels.
            addresses = ",".join(f'"{pod.ip}"' for pod in self.pods if pod.app == peer and self._chance(0.85))
            self._nb("create", "Address_Set", f"name={allow}", f"addresses=[{addresses}]")
            self._group(group, (pod for pod in self.pods if pod.app == app))
            selected = f"{port_field} == @{group} && ip"
            self._acl(group, acl, 2000, selected, "drop")
            self._acl(
                group,
                acl,
                2001,
                f"{selected} && ip4.{side} == ${allow} && tcp.dst == {port}",
                "allow-related",
            )
            rule = {
                "from" if direction == "ingress" else "to": [{"podSelector": {"matchLabels": {"app": peer}}}],
                "ports": [{"port": port}],
            }
            spec = {"podSelector": {"matchLabels": {"app": app}}, direction: [rule]}
            self._add("NetworkPolicy", app, "shop", spec=spec)

    def _security_group(self) -> None:
        remote = f"10.1.0.{self.random.choice((8, 16))}/29"
        for group in ("ovn.sg.kubeovn_deny_all", "ovn.sg.sg"):
            self._group(group, (pod for pod in self.pods if pod.in_security_group))
        self._acl(
            "ovn.sg.kubeovn_deny_all", "to-lport", 2003, "outport == @ovn.sg.kubeovn_deny_all && ip", "drop"
        )
        either = f"(ip4.src == {remote} || ip4.src == $ovn.sg.sg_ip4 || ip4.dst == $db.shop_ip4)"
        if self._chance(0.7):
            self._acl("ovn.sg.sg", "to-lport", 18482, f"outport == @ovn.sg.sg && {either}", "allow-related")
        rule = {"policy": "allow", "protocol": "all", "ipVersion": "ipv4", "remoteAddress": remote}
        self._add("SecurityGroup", "sg", spec={"ingressRules": [rule]})

    def _services(self) -> None:
        for number, app in enumerate(APPS, 1):
            vip = f"10.96.0.{number}"
            pods = (
                self.random.sample(self.pods, 4)
                if number == 1
                else [p for p in self.pods if p.app == app][:4]
            )
            backends = ",".join(f"{pod.ip}:{81 if self._chance(0.15) else 80}" for pod in pods)
            if not pods:
                continue
            self._nb("lb-add", app, f"{vip}:80", backends, "tcp")
            if self._chance(0.2):
                self._nb("set", "Load_Balancer", app, "options:affinity_timeout=60")
            for switch in ("net1", "net2"):
                self._nb("ls-lb-add", switch, app)
            spec = {"clusterIP": vip, "clusterIPs": [vip], "ports": [{"port": 80, "protocol": "TCP"}]}
            self._add("Service", app, "shop", spec=spec)
            self.destinations.append(f"svc/shop/{app} tcp 80")
            self.destinations.append(f"svc/shop/{app} tcp 80 backend={backends.split(',')[-1]}")

    def _similar_services(self) -> None:
        """Add Services in one load balancer, most with the same backends. ACLs drop the packets to the last three."""
        common = self.random.sample(self.pods, 3)
        for number in range(1, 7):
            vip = f"10.96.{number}.1"
            pods = self.random.sample(self.pods, 3) if number == 3 else common
            backends = ",".join(f"{pod.ip}:80" for pod in pods)
            self._nb("lb-add", "shared", f"{vip}:80", backends, "tcp")
            spec = {"clusterIP": vip, "clusterIPs": [vip], "ports": [{"port": 80, "protocol": "TCP"}]}
            self._add("Service", f"s{number}", "shop", spec=spec)
            self.destinations.append(f"svc/shop/s{number} tcp 80")
        for switch in ("net1", "net2"):
            self._nb("ls-lb-add", switch, "shared")
        self._nb("create", "Address_Set", "name=vips", 'addresses=["10.96.4.1"]')
        for priority, addresses in enumerate(("$vips", "10.96.5.0/24", "10.96.6.1"), 20000):
            self._nb("acl-add", "net1", "from-lport", str(priority), f"ip4.dst == {addresses}", "drop")
        second_packets = f"ip4.src == 10.0.0.0/255.0.0.1 && ip4.dst == {{{common[0].ip}, {common[1].ip}}}"
        self._nb("acl-add", "net1", "from-lport", "19000", second_packets, "drop")

    def _nat(self) -> None:
        self._nb("lr-nat-add", ROUTER, "snat", "172.30.0.50", "10.1.0.16/29")
        for number, pod in enumerate(self.random.sample(self.pods, 2)):
            address = f"172.30.0.{60 + number}"
            distributed = (pod.port, mac(number + 200)) if number else ()
            self._nb("lr-nat-add", ROUTER, "dnat_and_snat", address, pod.ip, *distributed)
            self.destinations.append(f"{address} tcp 80")

    def _single_rules(self) -> None:
        """Add rules that name pods by address: a pod as next hop, and two pairs that cannot talk."""
        hop, *pairs = self.random.sample([pod for pod in self.pods if pod.subnet == 1], 5)
        self._nb("lr-policy-add", ROUTER, "30000", "ip4.dst == 203.0.113.0/24", "reroute", hop.ip)
        self.destinations.append("203.0.113.1 tcp 80")
        for first, second in (pairs[:2], pairs[2:]) if self._chance(0.5) else ():
            both = f"{{{first.ip}, {second.ip}}}"
            self._nb(
                "acl-add", "net1", "to-lport", "20000", f"ip4.src == {both} && ip4.dst == {both}", "drop"
            )


def _annotations(switch: str, address: str, ether: str, **more: str) -> dict[str, str]:
    network = address.rpartition(".")[0]
    values = {
        "allocated": "true",
        "logical_switch": switch,
        "logical_router": ROUTER,
        "ip_address": address,
        "mac_address": ether,
        "cidr": f"{network}.0/24",
        "gateway": f"{network}.1",
    }
    return {f"ovn.kubernetes.io/{key}": value for key, value in (values | more).items()}


def _joined(commands: Iterable[Sequence[str]]) -> list[str]:
    return [word for command in commands for word in ("--", *command)]
