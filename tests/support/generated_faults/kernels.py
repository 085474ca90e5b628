"""Changes of the network stack of a node or a pod. They spare the nodes' connections to the databases."""

from contextlib import ExitStack
from dataclasses import replace

from tests.support.generated_faults.change import Change, Draw, shell
from tests.support.generated_faults.connections import REMOTE_HOST, ROUTER
from tests.support.lab.places import LabFailed
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import Listener
from tests.support.lab.workloads import MTU, veth

# Prints the commands that restore the addresses and routes. The kernel removes them together with a link.
_SAVE_ADDRESSES = r"""
ip -o addr show scope global | awk '{print "ip addr replace", $4, "dev", $2, ($3 == "inet6" ? "nodad" : "")}'
for family in 4 6; do ip -$family route | sed -n "s/ linkdown//; / via /s/^/ip -$family route replace /p"; done
"""


def _ip(place: str, command: str, undo: str, thing: str) -> Change:
    return shell(place, command, f"{undo}\nSAVED", place, thing, save=_SAVE_ADDRESSES)


def _route(draw: Draw, place: str, address: str, gateway: str) -> Change:
    prefix, ip = draw.prefix(address), f"ip -{draw.family}"
    route = draw.one(
        f"{draw.one('blackhole', 'unreachable', 'prohibit')} {prefix}",
        f"{prefix} via {draw.unused_address(gateway)}",
        f"{prefix} via {gateway}",
    )
    selector = draw.one(f"to {prefix}", f"ipproto {draw.protocol} {draw.one('dport', 'sport')} {draw.port}")
    rule, table = f"pref {draw.number(10, 30000)} {selector}", draw.number(10, 200)
    entries, thing = draw.one(
        ([f"route VERB {route}"], r"routes?\b"),
        ([f"route VERB {route}"], r"routes?\b"),
        ([f"rule VERB {rule} {draw.one('prohibit', 'blackhole', f'lookup {table}')}"], "rule"),
        ([f"route VERB {route} table {table}", f"rule VERB {rule} lookup {table}"], f"rule|table {table}"),
    )
    command = "; ".join(f"{ip} {entry}" for entry in entries)
    return _ip(place, command.replace("VERB", "add"), command.replace("VERB", "del") + " || true", thing)


def _neighbour(draw: Draw, place: str, address: str, device: str) -> Change:
    command = f"ip neigh replace {address} dev {device} lladdr {draw.mac()} nud permanent"
    undo = f"ip neigh flush to {address} dev {device} nud permanent"
    return shell(place, command, undo, place, "neighbou?r|ARP")


def _firewall(draw: Draw, place: str, address: str, *chains: str) -> Change:
    program = f"ip{'6' if draw.family == 6 else ''}tables{draw.one('', '', '-legacy')}"
    match = draw.one(
        f"-p {draw.protocol} --{draw.one('dport', 'dport', 'sport')} {draw.port}",
        f"-p {draw.protocol} -m multiport --dports 22,{draw.port}",
        f"-{draw.one('s', 'd')} {draw.prefix(address)}",
        f"-{draw.one('s', 'd')} {draw.prefix(address)} -m conntrack --ctstate {draw.one('NEW', 'INVALID')}",
    )
    table, rule = draw.one(
        *(
            ("filter", f"{chain} {match} -j {draw.one('DROP', 'DROP', 'REJECT', 'ACCEPT')}")
            for chain in chains * 2
        ),
        ("mangle", f"{draw.one('PREROUTING', 'POSTROUTING')} {match} -j DROP"),
        (
            "nat",
            f"{draw.one('PREROUTING', 'OUTPUT')} -p {draw.protocol} --dport {draw.port} -j REDIRECT --to 15001",
        ),
    )
    command = f"{program} -w -t {table}"
    return shell(place, f"{command} -I {rule}", f"{command} -D {rule}", place, "ip6?tables|firewall")


def _chain_policy(place: str, chain: str) -> Change:
    command = f"iptables -P {chain}"
    return shell(place, f"{command} DROP", f"{command} ACCEPT", place, "iptables|firewall", chain)


def _sysctl(place: str, key: str, value: int, thing: str) -> Change:
    command = f"sysctl -w net.ipv4.{key}"
    return shell(
        place, f"{command}={value}", f"{command}=SAVED", place, thing, save=f"sysctl -n net.ipv4.{key}"
    )


def _host(draw: Draw) -> str:
    """Return the node whose stack carries the connection, or else one of its nodes."""
    ends = [end.node for end in draw.connection.ends if end.node and not end.pod]
    return (draw.connection.entry or next(iter(ends), draw.node)).name


def _beyond_nodes(draw: Draw) -> str:
    """Return an address of the connection that is not in the nodes' own network."""
    address = draw.address()
    return draw.end.address if address.startswith("172.18.") else address


def _node_route(draw: Draw) -> Change:
    address = _beyond_nodes(draw)
    join = "fd00:100:64::1" if draw.family == 6 else "100.64.0.1"
    return _route(draw, _host(draw), address, ROUTER if address == REMOTE_HOST else join)


def _node_link(draw: Draw) -> Change:
    node, device = _host(draw), veth(draw.pod)
    return draw.one(
        _ip(node, "ip link set ovn0 down", "ip link set ovn0 up", "ovn0.* down"),
        _ip(node, "ip -4 addr flush dev ovn0", "", "ovn0"),
        _ip(node, f"ip route del {draw.one('default', draw.subnet.cidrs[0])}", "", r"routes?\b"),
        _neighbour(draw, node, "100.64.0.1", "ovn0"),
        shell(draw.pod.node, f"ip link set {device} down", f"ip link set {device} up", draw.pod.name, "down"),
    )


def _node_firewall(draw: Draw) -> Change:
    return _firewall(draw, _host(draw), _beyond_nodes(draw), "INPUT", "OUTPUT", "FORWARD")


def _node_setting(draw: Draw) -> Change:
    node, device = _host(draw), draw.one("ovn0", "br-phys")
    return draw.one(
        _sysctl(node, "ip_forward", 0, "forwarding|ip_forward"),
        _sysctl(node, f"conf.{device}.forwarding", 0, "forwarding"),
        _sysctl(node, f"conf.{draw.one(device, 'all')}.rp_filter", draw.one(1, 2), "rp_filter|reverse.path"),
        _chain_policy(node, "FORWARD"),
    )


def _node_nat(draw: Draw) -> Change:
    chain, thing = draw.one(
        ("KUBE-SERVICES", "kube-proxy"),
        ("KUBE-NODEPORTS", "kube-proxy"),
        ("OVN-POSTROUTING", "masquerad|S?NAT"),
        ("", "kube-proxy|masquerad|S?NAT"),
    )
    node, undo = _host(draw), "echo 'SAVED' | iptables-restore"
    return shell(node, f"iptables -t nat -F {chain}", undo, node, thing, save="iptables-save -t nat")


def _pod_route(draw: Draw) -> Change:
    default = _ip(draw.pod.key, f"ip -{draw.family} route del default", "", r"routes?\b")
    return draw.one(default, *[_route(draw, draw.pod.key, draw.peer, draw.gateway)] * 3)


def _pod_address(draw: Draw) -> Change:
    suffix = "/112 dev eth0 nodad" if draw.family == 6 else "/16 dev eth0"
    flush = f"ip -{draw.family} addr flush dev eth0 scope global"
    add = f"ip addr add {draw.unused_address()}{suffix}"
    change = _ip(draw.pod.key, draw.one(flush, add, f"{flush}; {add}"), flush, "address")
    return replace(change, place=rf"{change.place}|OVN \w+_port_sec")


def _pod_link(draw: Draw) -> Change:
    setting, undo, thing = draw.one(
        ("down", "up", "down"),
        (f"address {draw.mac()}", f"address {draw.pod.mac}", "MAC"),
        (f"mtu {draw.number(1280, MTU)}", f"mtu {MTU}", "MTU"),
        ("arp off", "arp on", "(NO)?ARP"),
    )
    return _ip(draw.pod.key, f"ip link set eth0 {setting}", f"ip link set eth0 {undo}", thing)


def _pod_neighbour(draw: Draw) -> Change:
    return _neighbour(draw, draw.pod.key, draw.one(draw.peer, draw.gateway), "eth0")


def _pod_firewall(draw: Draw) -> Change:
    rule = _firewall(draw, draw.pod.key, draw.peer, "INPUT", "OUTPUT")
    return draw.one(rule, rule, rule, _chain_policy(draw.pod.key, draw.one("INPUT", "OUTPUT")))


def _listener(draw: Draw) -> Change:
    server = draw.server if draw.server.node else draw.end
    old = Listener(server.place, "TCP" if draw.protocol == "tcp" else "UDP", draw.connection.server_port)
    new = draw.one(
        replace(old, port=draw.number(9200, 9999)),
        replace(old, address=draw.one("127.0.0.1", "::1")),
        replace(old, address=draw.one("0.0.0.0", server.address)),
    )

    def apply(lab: RunningLab, stack: ExitStack) -> None:
        servers = lab.cluster.servers
        if not servers.close(old):
            raise LabFailed(f"{old} is not open")
        stack.callback(servers.add, old)
        try:
            servers.add(new)
        except OSError:  # another change has removed the address, so the server stays down
            return
        stack.callback(servers.close, new)

    text = f"{old.pod}: the server of {old.protocol} {old.port} listens on {new.address} port {new.port}"
    return Change(text, apply, (old.pod, "listen"), old.pod)


NODE = (_node_route, _node_link, _node_firewall, _node_setting, _node_nat)
POD = (_pod_route, _pod_address, _pod_link, _pod_neighbour, _pod_firewall, _listener)
