"""Rules from iptables-extensions(8), ipset(8) and ip-rule(8), whether or not ko-tui evaluates them.

Each rule has the same effect on every attempt, and none depends on an application's data.
"""

from tests.support.generated_faults.change import Change, Draw, shell, together
from tests.support.generated_faults.hooks import ALL_CHAINS, INCOMING, OUTGOING, Hook, filled, random_hook

_FIREWALL = "ip6?tables|firewall"
_FILTER = ("INPUT", "FORWARD", "OUTPUT")
_FIRST = ("PREROUTING", "OUTPUT")
# The kernel releases a set some time after its last rule.
DESTROY_SETS = "timeout 10 sh -c 'until ipset destroy {}; do sleep 0.02; done'"

# By the chains that accept them. "4: ", "6: " or "tcp: " limits an entry to such connections.
_MATCHES = {
    ALL_CHAINS: (
        "addrtype <!> --dst-type LOCAL",
        "addrtype <!> --src-type UNICAST",
        "bpf --bytecode '1,6 0 0 1'",
        "bpf --bytecode '1,6 0 0 0'",
        "comment --comment 'not -j ACCEPT'",
        "connbytes <!> --connbytes 100000: --connbytes-dir both --connbytes-mode bytes",
        "connlabel <!> --label 5",
        "connlimit <!> --connlimit-above 100000",
        "connmark <!> --mark 0/0xff",
        "conntrack --ctdir REPLY",
        "conntrack <!> --ctstate DNAT",
        "conntrack <!> --ctstatus EXPECTED",
        "conntrack <!> --ctorigdstport <port>",
        "conntrack <!> --ctreplsrc <network>",
        "conntrack <!> --ctproto <protocol>",
        "cpu <!> --cpu 4000",
        "dscp <!> --dscp-class EF",
        "ecn <!> --ecn-ip-ect 1",
        "hashlimit --hashlimit-above 9000/sec --hashlimit-burst 9000 --hashlimit-name above",
        "hashlimit --hashlimit-upto 9000/sec --hashlimit-burst 9000 --hashlimit-name upto",
        "helper <!> --helper ftp",
        "iprange <!> --src-range <source>-<source>",
        "length <!> --length 20:1000",
        "limit --limit 9000/sec --limit-burst 9000",
        "mark <!> --mark 0/0xff",
        "multiport <!> --ports 22,1024:65535",
        "pkttype <!> --pkt-type broadcast",
        "quota <!> --quota 100000000",
        "recent <!> --rcheck --name listed",
        "recent --set --name seen",
        "state <!> --state NEW,ESTABLISHED",
        "statistic --mode random <!> --probability 1",
        "statistic --mode nth --every 1 --packet 0",
        "string --algo bm <!> --string absent",
        "time --datestart 2001-01-01",
        "time --datestop 2001-01-01",
        "tos <!> --tos 0x10/0xfc",
        "u32 <!> --u32 '0>>28=4'",
        "tcp: tcp --tcp-flags SYN,ACK SYN",
        "tcp: tcp <!> --tcp-flags ALL NONE",
        "tcp: tcp --tcp-option 2",
        "tcp: tcp <!> --tcp-option 19",
        "tcp: tcpmss --mss 1000:1500",
        "tcp: tcpmss <!> --mss 1:500",
        "4: ttl --ttl-lt 64",
        "4: ttl --ttl-gt 100",
        "6: hl --hl-lt 64",
        "6: hl <!> --hl-eq 255",
        "6: rt <!> --rt-type 0",
        "6: frag --fragmore",
        "6: hbh",
        "6: ipv6header <!> --header hop --soft",
    ),
    INCOMING: (
        "addrtype <!> --dst-type LOCAL --limit-iface-in",
        "devgroup <!> --src-group 0",
        "mac <!> --mac-source <mac>",
        "physdev <!> --physdev-is-in",
        "policy --dir in --pol none",
        "socket --transparent",
        "socket --nowildcard",
        "6: eui64",
    ),
    OUTGOING: (
        "cgroup <!> --cgroup 77",
        "owner <!> --uid-owner 1337",
        "owner <!> --gid-owner 1337",
        "owner --socket-exists",
        "policy --dir out --pol ipsec",
        "4: realm <!> --realm 7",
    ),
    ("PREROUTING",): ("rpfilter", "rpfilter --invert", "rpfilter --loose --validmark --invert"),
}
# Each with its table.
_TARGETS = {
    ALL_CHAINS: (
        "mangle AUDIT --type drop",
        "mangle CHECKSUM --checksum-fill",
        "mangle CONNMARK --save-mark",
        "mangle DSCP --set-dscp 10",
        "mangle HMARK --hmark-tuple src --hmark-mod 2 --hmark-rnd 1",
        "mangle LOG --log-level debug",
        "mangle NFLOG --nflog-group 5",
        "mangle NFQUEUE --queue-num 5",
        "mangle NFQUEUE --queue-num 5 --queue-bypass",
        "mangle TOS --set-tos 0x10",
        "tcp: mangle TCPMSS --set-mss 1200 -m tcp --tcp-flags SYN,RST SYN",
        "tcp: mangle TCPOPTSTRIP --strip-options sack-permitted",
        "4: mangle TTL --ttl-set 1",
        "4: mangle TTL --ttl-inc 1",
        "6: mangle HL --hl-set 1",
    ),
    _FILTER: ("security DROP", "tcp: filter REJECT --reject-with tcp-reset"),
    _FIRST: (
        "raw CT --notrack",
        "raw CT --zone 7",
        "raw DROP",
        "nat DNAT --to-destination <unused>",
        "nat DNAT --to-destination :9",
        "nat NETMAP --to <network>",
        "nat NETMAP --to <unused>",
        "nat REDIRECT --to-ports 9-10",
    ),
    ("PREROUTING",): ("mangle TPROXY --on-port 15006",),
    ("POSTROUTING",): (
        "mangle CLASSIFY --set-class 1:10",
        "nat MASQUERADE --to-ports 20000-29999",
        "nat SNAT --to-source <unused>",
    ),
}
# The type and its options; the flags of the match; the members.
_SETS = (
    "hash:ip family <family> netmask <length>; dst; <destination>",
    "hash:ip family <family> netmask <length>; src; <unused>",
    "hash:ip family <family> timeout 3600; src; <source>",
    "hash:ip family <family> comment; src; <source> comment nomatch",
    "hash:ip family <family> skbinfo forceadd; dst; <destination> skbmark 0x1",
    "hash:ip family <family> counters; src --packets-gt 100000; <source>",
    "hash:net family <family>; dst; <network>",
    "hash:net family <family>; dst; <destination>/<length>; <destination> nomatch",
    "hash:net family <family>; dst --return-nomatch; <destination> nomatch",
    "hash:ip,port family <family>; dst,dst; <destination>,<protocol>:<port>",
    "hash:ip,port family <family>; dst; <destination>,<protocol>:<port>",
    "hash:net,port family <family>; dst,dst; <network>,udp:<port>",
    "hash:ip,port,ip family <family>; dst,dst,src; <destination>,<protocol>:<port>,<source>",
    "hash:ip,port,net family <family>; src,dst,dst; <source>,<protocol>:<port>,<network>",
    "hash:net,iface family <family>; src,src; <source>,eth0",
    "bitmap:port range 1-32000; dst; <port>",
    "4: bitmap:ip range <destination>/16 netmask 24; dst; <destination>",
)


def _fitting(draw: Draw, entries: tuple[str, ...]) -> list[str]:
    """Return the entries for the IP family and the protocol of a connection."""
    tags = ("", str(draw.family), draw.connection.protocol)
    return [text for tag, _, text in (entry.rpartition(": ") for entry in entries) if tag in tags]


def _entry(draw: Draw, entries: dict[tuple[str, ...], tuple[str, ...]]) -> tuple[Hook, str]:
    chains, text = draw.one(
        *((chains, text) for chains in entries for text in _fitting(draw, entries[chains]))
    )
    hook = random_hook(draw, chains)
    return hook, filled(text, draw, hook)


def _rules(draw: Draw, hook: Hook, table: str, *rules: str, variant: str = "") -> Change:
    """Return a change that puts rules for the connection's packets first in the chain of a hook."""
    program = f"ip{'6' if draw.family == 6 else ''}tables-{variant or draw.one('nft', 'nft', 'legacy')} -w -t {table}"
    parts = [
        shell(
            hook.place,
            f"{program} -I {hook.chain} {hook.iptables_match} {rule}",
            f"{program} -D {hook.chain} 1",
        )
        for rule in reversed(rules)
    ]
    return together("", parts, hook.place, _FIREWALL)


def _filter(draw: Draw, hook: Hook, match: str) -> Change:
    """Return a change that drops the packets that match, or all others."""
    rules = draw.one([f"-m {match} -j DROP"], [f"-m {match} -j DROP"], [f"-m {match} -j ACCEPT", "-j DROP"])
    return _rules(draw, hook, "filter" if hook.chain in _FILTER else "mangle", *rules)


def _match(draw: Draw) -> Change:
    return _filter(draw, *_entry(draw, _MATCHES))


def _target(draw: Draw) -> Change:
    hook, entry = _entry(draw, _TARGETS)
    table, target = entry.split(" ", 1)
    return _rules(draw, hook, table, f"-j {target}")


def _ipset(draw: Draw) -> Change:
    hook, name = random_hook(draw), f"set{draw.number(100, 999)}"
    kind, flags, *members = filled(draw.one(*_fitting(draw, _SETS)), draw, hook).split("; ")

    def create(name: str, kind: str, *members: str) -> Change:
        commands = [f"ipset create {name} {kind}", *(f"ipset add {name} {member}" for member in members)]
        return shell(hook.place, "; ".join(commands), DESTROY_SETS.format(name))

    parts = [create(name, kind, *members)]
    if draw.number(1, 8) == 1:
        parts.append(create(f"all-{name}", "list:set", name))
        name = f"all-{name}"
    parts.append(_filter(draw, hook, f"set {draw.one('', '', '! ')}--match-set {name} {flags}"))
    return together("", parts, hook.place, _FIREWALL)


def _marked_route(draw: Draw) -> Change:
    hook, table, ip = (
        random_hook(draw, draw.one(_FIRST, ("OUTPUT",))),
        draw.number(10, 200),
        f"ip -{draw.family}",
    )
    targets = draw.one(
        ["MARK --set-mark 0x10/0xff"],
        ["MARK --or-mark 0x30", "MARK --xor-mark 0x20"],
        ["MARK --or-mark 0x10", "CONNMARK --restore-mark --mask 0xff"],
        ["CONNMARK --set-mark 0x10", "CONNMARK --restore-mark --mask 0xff"],
        ["CONNMARK --set-mark 0x10"],
        ["HMARK --hmark-tuple src --hmark-mod 1 --hmark-offset 16 --hmark-rnd 1"],
    )
    selector = draw.one(
        "0x10", "0x10/0xf0", "0x10/0x10", "0x20/0x20", "0x10 iif lo", "0x10 uidrange 1337-1337"
    )
    action = draw.one("prohibit", *[f"lookup {table}"] * 3, f"lookup {table} suppress_prefixlength 0")
    route = draw.one("blackhole default", "unreachable default", "throw default", f"prohibit {hook.source}")
    entries = (("route", f"{route} table {table}"), ("rule", f"pref {table} fwmark {selector} {action}"))
    parts = [
        shell(hook.place, f"{ip} {kind} add {text}", f"{ip} {kind} del {text}") for kind, text in entries
    ]
    parts.append(_rules(draw, hook, "mangle", *(f"-j {target}" for target in targets)))
    if hook.chain == "PREROUTING":
        command = "sysctl -w net.ipv4.conf.all.src_valid_mark={} net.ipv4.conf.all.rp_filter={}"
        save = "sysctl -n net.ipv4.conf.all.rp_filter"
        parts.append(
            shell(hook.place, command.format(draw.one(0, 1), 1), command.format(0, "SAVED"), save=save)
        )
    return together("", parts, hook.place, f"rule|route|table {table}|rp_filter")


def _two_translations(draw: Draw) -> Change:
    hook = random_hook(draw, _FIRST)
    ports = draw.random.sample((9, draw.connection.server_port), 2)
    parts = [
        _rules(draw, hook, "nat", f"-j DNAT --to-destination :{port}", variant=variant)
        for variant, port in zip(("nft", "legacy"), ports, strict=True)
    ]
    return together("", parts, hook.place, f"{_FIREWALL}|DNAT")


EXTENSIONS = (*[_match] * 10, *[_target] * 5, _two_translations)
IPSETS = (_ipset,)
MARKS = (_marked_route,)
