"""Native nftables rules in pods and nodes, and on the wire between the nodes."""

from dataclasses import replace

from tests.support.generated_faults.change import Change, Draw, shell
from tests.support.generated_faults.hooks import Hook, filled, random_hook

_NFTABLES = "nft|firewall"
_MATCHES = (
    "",
    "counter",
    "<ip> saddr <!=> <source>",
    "<ip> daddr <!=> @networks",
    "<ip> daddr . th dport { <destination> . <port> }",
    "<ip> dscp <!=> ef",
    "ct state new",
    "ct state { invalid, untracked }",
    "ct status dnat",
    "ct direction <!=> reply",
    "fib daddr type <!=> local",
    'iifname <!=> "eth*"',
    'oifname <!=> "ovn0"',
    "limit rate over 9000/second burst 9000 packets",
    "meta length < 1000",
    "meta mark & 0xff == 0",
    "meta mark set meta mark | 0x10 meta mark & 0x10 != 0",
    "meta pkttype <!=> broadcast",
    "meta skuid 1337",
    "numgen inc mod 2 <= 1",
    "th sport <!=> 1024-65535",
    "@nh,0,4 <!=> 4",
)
_RULES = (
    "<packets> MATCH drop",
    "<packets> MATCH jump deny",
    "<packets> MATCH accept; <packets> drop",
    "<packets> MATCH goto pass; <packets> drop",
    "<packets> MATCH jump pass; <packets> drop",
    "<packets> MATCH meta l4proto vmap { tcp : goto deny, udp : accept }",
)
_HELPERS = (
    "set networks { type ipv<version>_addr; flags interval; elements = { <network> }; }; "
    "chain deny { drop; }; chain pass { return; };"
)


def _table(draw: Draw, place: str, family: str, body: str, *names: str) -> Change:
    table = f"table {family} custom{draw.number(100, 999)}"
    return shell(place, f"echo '{table} {{ {body} }}' | nft -f -", f"nft delete {table}", *names)


def _base_chain(draw: Draw, hook: Hook, kind: str, priority: int, rules: str, before: str = "") -> Change:
    body = f"{before} chain main {{ type {kind} hook {hook.chain.lower()} priority {priority}; {rules}; }};"
    family = filled(draw.one("inet", "<ip>"), draw, hook)
    return _table(draw, hook.place, family, filled(body, draw, hook), hook.place, _NFTABLES)


def _filter(draw: Draw) -> Change:
    rules = draw.one(*_RULES).replace("MATCH", draw.one(*_MATCHES))
    flags = "flags dormant; " if draw.number(1, 10) == 1 else ""
    return _base_chain(
        draw, random_hook(draw), "filter", draw.one(-310, -140, -5, 10, 200), rules, flags + _HELPERS
    )


def _default_deny(draw: Draw) -> Change:
    usual = "ct state established,related accept; iif lo accept; meta l4proto ipv6-icmp accept"
    cluster = "tcp dport 6641-6644 accept; udp dport 6081 accept"
    last = draw.one("<packets> accept", "tcp dport 22 accept", "reject")
    hook = random_hook(draw, ("INPUT", "FORWARD"))
    return _base_chain(draw, hook, "filter", 0, f"policy drop; {usual}; {cluster}; {last}")


def _translation(draw: Draw) -> Change:
    hook = random_hook(draw, ("PREROUTING", "OUTPUT", "POSTROUTING"))
    if hook.chain == "POSTROUTING":
        priority, action = draw.one(90, 110), draw.one("masquerade", "snat <ip> to <unused>")
    else:
        priority, action = draw.one(-110, -90), draw.one("redirect to :9", "dnat <ip> to <unused>", "accept")
    return _base_chain(draw, hook, "nat", priority, f"<packets> {action}")


def _below_ip(draw: Draw) -> Change:
    family, hook, match = draw.one(
        ("netdev", "ingress device eth0", f"{draw.protocol} {draw.one('dport', 'sport')} {draw.port}"),
        ("arp", "input", f"arp operation {draw.one('request', 'reply')}"),
    )
    body = f"chain main {{ type filter hook {hook} priority 0; {match} drop; }};"
    return _table(draw, draw.pod.key, family, body, draw.pod.key, _NFTABLES)


def _wire_filter(draw: Draw) -> Change:
    port = draw.one(*[6081] * 5, 4789)
    node = draw.one("", f"ip saddr {draw.node.ip}", f"ip daddr {draw.node.ip}")
    body = f"chain main {{ type filter hook forward priority 0; {node} udp dport {port} drop; }};"
    change = _table(draw, "wire", "bridge", body, "kube-ovn-", "between|wire|physical network|underlay")
    return replace(change, place="wire|between")


NFTABLES = (*[_filter] * 5, _default_deny, _default_deny, _translation, _below_ip)
WIRE = (_wire_filter,)
