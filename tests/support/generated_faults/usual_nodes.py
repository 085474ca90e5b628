"""Healthy nodes with the rules that Kube-OVN, kube-proxy, Docker, ufw and firewalld write.

The fixed rules are recordings. Those of the lab's Services are generated in kube-proxy's form, for IPv4.
"""

import base64
import hashlib
import socket
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack

from tests.support.faults.making import at
from tests.support.folders import FIXTURES
from tests.support.generated_faults.change import Change, Draw, shell
from tests.support.generated_faults.connections import DNS, LARGE_SERVICES, NODE_PORT, WEB, endpoints_of
from tests.support.generated_faults.extensions import DESTROY_SETS
from tests.support.generated_faults.network import nat_command
from tests.support.lab.places import NETNS
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import inside
from tests.support.lab.topology import NODES, Node, Service

FIREWALLS = ((), ("docker",), ("ufw",), ("docker", "ufw"), ("firewalld",), ("docker", "firewalld"))
_RULES = FIXTURES / "node_rules"
_SERVICES = (DNS, WEB, *LARGE_SERVICES)
_TABLE = "ip kube-proxy"
_NETLINK_NETFILTER, _NEW_COUNTER, _REQUEST_CREATE = 12, 0x700, 0x401


def usual_nodes(mode: str, firewalls: Sequence[str]) -> Change:
    """Return the change of all nodes. ``mode`` is kube-proxy's: iptables or nftables."""

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        for node in NODES:
            stack.callback(
                at, lab, f"{node.name}: nft flush ruleset; {nat_command()}; {DESTROY_SETS.format('')}"
            )
            _add_counter(lab, node, b"ct_state_invalid_dropped_pkts")
            script = "".join(
                f"{load} <<'END'\n{text}\nEND\n" for load, text in _inputs(node, mode, firewalls)
            )
            at(lab, f"{node.name}: nft flush ruleset\n{script}")

    return Change(
        f"all nodes: the rules of {', '.join(('Kube-OVN', f'kube-proxy ({mode})', *firewalls))}", apply, ()
    )


def _add_counter(lab: RunningLab, node: Node, name: bytes) -> None:
    """Create the nfacct counter that a rule of kube-proxy needs, unless it exists."""
    body = struct.pack("4xHH32s", 5 + len(name), 1, name)
    header = struct.pack("IHH8x", 16 + len(body), _NEW_COUNTER, _REQUEST_CREATE)
    namespace = NETNS / lab.cluster.netns(node.name)
    with inside(
        namespace, lambda: socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
    ) as netlink:
        netlink.send(header + body)


def _inputs(node: Node, mode: str, firewalls: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the commands that load the rules of a node, each with its input."""
    others = [
        f"add ovn{6 if ':' in ip else 4}0other-node {ip}" for each in NODES if each != node for ip in each.ips
    ]
    yield "ipset restore", (_RULES / "kube-ovn.ipset").read_text() + "\n".join(others)
    owners = ["kube-proxy", "kube-ovn"] if mode == "iptables" else ["kube-ovn"]
    for program, address in (("iptables", node.ip), ("ip6tables", node.ip6)):
        files = (_RULES / f"{owner}.{program}" for owner in (*owners, *firewalls))
        text = "".join(file.read_text() for file in files if file.exists())
        yield f"{program}-restore --noflush", text.replace("NODE_IP", address)
    if "firewalld" in firewalls:
        yield "nft -f -", (_RULES / "firewalld.nft").read_text()
    if mode == "iptables":
        rules = [rule for service in _SERVICES for rule in _iptables_rules(service)]
        yield "iptables-restore --noflush", "\n".join(("*nat", *rules, "COMMIT"))
    else:
        rules = [rule for service in _SERVICES for rule in _nft_rules(service)]
        rules.append(f"add element {_TABLE} nodeport-ips {{ {node.ip} }}")
        yield "nft -f -", (_RULES / "kube-proxy.nft").read_text() + "\n".join(rules)


def _digest(text: str) -> str:
    return base64.b32encode(hashlib.sha256(text.encode()).digest()).decode()[:16]


def _iptables_rules(service: Service) -> Iterator[str]:
    port = service.ports[0]
    name, protocol = f"{service.namespace}/{service.name}:{port.name}", port.protocol.lower()
    chain, comment = f"KUBE-SVC-{_digest(name + protocol)}", f'-m comment --comment "{name}"'
    match = f'-d {service.ips[0]} -p {protocol} -m comment --comment "{name} cluster IP" --dport {port.port}'
    yield f"-N {chain}"
    yield f"-I KUBE-SERVICES {match} -j {chain}"
    yield f"-A {chain} ! -s 10.16.0.0/16 {match} -j KUBE-MARK-MASQ"
    for index, end in enumerate(endpoints_of(service)):
        target, left = f"{end.address}:{port.target}", len(service.backends) - index
        endpoint = f"KUBE-SEP-{_digest(name + protocol + target)}"
        share = f"-m statistic --mode random --probability {1 / left:.10f}" if left > 1 else ""
        yield f"-N {endpoint}"
        yield f'-A {chain} -m comment --comment "{name} -> {target}" {share} -j {endpoint}'
        yield f"-A {endpoint} -s {end.address} {comment} -j KUBE-MARK-MASQ"
        yield f"-A {endpoint} -p {protocol} {comment} -m {protocol} -j DNAT --to-destination {target}"
    if service == WEB:
        external = chain.replace("-SVC-", "-EXT-")
        yield f"-N {external}"
        yield f"-A KUBE-NODEPORTS -p {protocol} {comment} --dport {NODE_PORT} -j {external}"
        yield f"-A {external} -j KUBE-MARK-MASQ"
        yield f"-A {external} -j {chain}"


def _nft_name(kind: str, service: Service, suffix: str = "") -> str:
    port = service.ports[0]
    name = f"{service.namespace}/{service.name}/{port.protocol.lower()}/{port.name}{suffix}"
    return f"{kind}-{_digest(name)[:8]}-{name}"


def _nft_chain(name: str, *rules: str) -> list[str]:
    return [f"add chain {_TABLE} {name}", *(f"add rule {_TABLE} {name} {rule}" for rule in rules)]


def _nft_rules(service: Service) -> Iterator[str]:
    port, address, chain = service.ports[0], service.ips[0], _nft_name("service", service)
    protocol, choices = port.protocol.lower(), []
    for index, end in enumerate(endpoints_of(service)):
        endpoint = _nft_name("endpoint", service, f"__{end.address}/{port.target}")
        translation = f"meta l4proto {protocol} dnat to {end.address}:{port.target}"
        yield from _nft_chain(endpoint, f"ip saddr {end.address} jump mark-for-masquerade", translation)
        choices.append(f"{index} : goto {endpoint}")
    choice = f"numgen random mod {len(choices)} vmap {{ {', '.join(choices)} }}"
    yield from _nft_chain(
        chain, f"ip daddr {address} ip saddr != 10.16.0.0/16 jump mark-for-masquerade", choice
    )
    yield f"add element {_TABLE} cluster-ips {{ {address} }}"
    yield f"add element {_TABLE} service-ips {{ {address} . {protocol} . {port.port} : goto {chain} }}"
    if service == WEB:
        external = _nft_name("external", service)
        yield from _nft_chain(external, "jump mark-for-masquerade", f"goto {chain}")
        yield f"add element {_TABLE} service-nodeports {{ {protocol} . {NODE_PORT} : goto {external} }}"


def _stale_table(draw: Draw) -> Change:
    """Return a fault in kube-proxy's nftables table, for a connection that uses it."""
    connection = draw.connection
    node = connection.router.name if connection.router else connection.client.place
    endpoint = _nft_name("endpoint", draw.service, f"__{draw.server.address}/{connection.server_port}")
    old = f"{draw.unused_address()}:{connection.server_port}"
    command = draw.one(
        f"flush map {_TABLE} service-{'nodeports' if connection.entry else 'ips'}",
        f"flush set {_TABLE} nodeport-ips",
        f"flush chain {_TABLE} {_nft_name('service', draw.service)}",
        f"insert rule {_TABLE} {endpoint} meta l4proto {connection.protocol} dnat to {old}",
    )
    undo = f"nft delete table {_TABLE}; echo 'SAVED' | nft -f -"
    return shell(node, f"nft {command}", undo, node, "kube-proxy|nft", save=f"nft -y list table {_TABLE}")


def _stale_chains(draw: Draw) -> Change:
    """Return a fault in kube-proxy's iptables chains, on the node that forwards a connection."""
    connection, service = draw.connection, draw.service
    assert connection.router
    node, protocol, port = connection.router.name, connection.protocol, connection.server_port
    name = f"{service.namespace}/{service.name}:{service.ports[0].name}{protocol}"
    endpoint = f"KUBE-SEP-{_digest(f'{name}{draw.server.address}:{port}')}"
    command = draw.one(
        "-F KUBE-SERVICES",
        f"-F KUBE-SVC-{_digest(name)}",
        f"-R {endpoint} 2 -p {protocol} -j DNAT --to-destination {draw.unused_address()}:{port}",
    )
    undo, save = "echo 'SAVED' | iptables-restore", "iptables-save -t nat"
    return shell(node, f"iptables -t nat {command}", undo, node, "kube-proxy|KUBE-S", save=save)


STALE_NFTABLES, STALE_IPTABLES = (_stale_table,), (_stale_chains,)
