"""Each condition that is evaluated counts the same packets as in the kernel.

Each new match, target or selector in ``ko_tui/ovn/linux`` needs a case in one of the ``test_linux_*.py``.
"""

import re
from collections import Counter
from collections.abc import Iterator

import pytest

from ko_tui.ovn.linux import ipsets
from ko_tui.ovn.linux.matches import MATCHES
from ko_tui.ovn.linux.netfilter import parse_tables, split_extensions
from ko_tui.ovn.linux.nft_expressions import FIELDS, OPERATORS
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.rules import MISS, Context, Effect, Rule
from ko_tui.ovn.output.nat_rules import read_rules
from tests.support.linux_node import Flow, Network, linux_network, outcome

# It needs an object that only the program nfacct creates. It only counts.
# Not every kernel has SCTP, so its matches meet only other packets here.
NOT_LOADED = {("nfacct", "--nfacct-name")}
SETS = """
create ips bitmap:ip range 10.16.0.0/16
add ips 10.16.0.8
create blocks bitmap:ip range 10.16.0.0/16 netmask 24
add blocks 10.16.0.11
create ports bitmap:port range 0-65535
add ports 8080
create masked hash:ip netmask 24
add masked 10.16.0.11
create noted hash:ip family inet hashsize 64 maxelem 9 bucketsize 4 initval 0x1 timeout 900 counters comment
add noted 172.18.0.12 timeout 800 packets 1 bytes 2 comment "a nomatch"
create nets hash:net
add nets 10.16.0.0/16
add nets 172.18.0.1
create services hash:ip,port
add services 172.18.0.12,udp:8080
create netports hash:net,port
add netports 10.0.0.0/8,tcp:8080
create clients hash:ip,port,ip
add clients 172.18.0.12,tcp:8080,172.18.0.1
create ranges hash:ip,port,net
add ranges 10.16.0.8,tcp:8080,172.18.0.0/24
create six hash:ip,port family inet6
add six fc00:18::12,tcp:8080
"""
# A rule with "~" is loaded twice: with and without a negation in that place.
BOTH = """~ -p tcp; ~ -p 58; ~ -p 1; ~ -i eth0; ~ -o ovn+; ~ -i lo; -m comment --comment -j
-m comment --comment "a -j DROP"
-m addrtype ~ --src-type LOCAL; -m addrtype ~ --dst-type LOCAL; -m addrtype ~ --dst-type MULTICAST
-m connmark ~ --mark 2/2; -m mark ~ --mark 4/6; -m mark ~ --mark 5; -m state ~ --state NEW,INVALID
-m conntrack ~ --ctstate ESTABLISHED; -m conntrack ~ --ctstate DNAT; -m conntrack ~ --ctstate SNAT,UNTRACKED
-m conntrack ~ --ctproto tcp; -p tcp -m conntrack ~ --ctorigdstport 80; -p tcp -m conntrack ~ --ctorigdstport 8000:9000
-p tcp -m conntrack ! --ctstate SNAT ~ --ctorigsrcport 5001:5002
-p tcp -m multiport ~ --sports 1,8000:9000; -p tcp -m multiport ~ --dports 80,81; -p udp -m multiport ~ --ports 8080
-m physdev ~ --physdev-is-in; -m pkttype ~ --pkt-type unicast; -m pkttype ~ --pkt-type broadcast
-p sctp ~ --sport 8080; -p sctp ~ --dport 8080; -p udp ~ --sport 8080; -p udp ~ --dport 5000:6000
-p tcp ~ --sport 8080; -p tcp ~ --dport 70:90; -p tcp --sport 5001 --dport 8080; -p tcp ~ --syn
-p tcp ~ --tcp-flags ALL ACK
-m statistic --mode random ~ --probability 1; -m statistic --mode nth ~ --every 1 --packet 0"""
IPTABLES = {
    4: f"""{BOTH}; ~ -s 172.18.0.0/29; ~ -d 10.16.0.8; ~ -f; -p icmp -m icmp ~ --icmp-type 8; -p icmp --icmp-type any
    -m addrtype ~ --dst-type UNICAST; -m addrtype ~ --dst-type BROADCAST; -m conntrack ~ --ctorigdst 172.18.0.12
    -m conntrack ! --ctstate SNAT ~ --ctorigsrc 172.18.0.0/29
    -p tcp -m conntrack --ctstate DNAT --ctorigdst 172.18.0.12 ~ --ctorigdstport 80
    -m iprange ~ --src-range 172.18.0.1-172.18.0.5; -m iprange ~ --dst-range 10.16.0.8-100.64.0.1
    -m recent --set --name a --mask 255.0.0.0 --rsource; -m set ~ --match-set ips src; -m set ~ --match-set blocks dst
    -m set ~ --match-set ports dst; -m set ~ --match-set masked dst; -m set ~ --match-set noted src
    -m set ~ --match-set nets src -m set ! --match-set nets dst; -m set ~ --match-set services dst,dst
    -m set ~ --match-set netports src,src; -m set ~ --match-set clients dst,dst,src; -m set ~ --match-set clients dst
    -m set ~ --match-set ranges dst,dst,src""",
    6: f"""{BOTH}; ~ -s fc00:18::/125; ~ -d fd00:10:16::8; -p 58 -m icmp6 ~ --icmpv6-type 129; -m rt ~ --rt-type 0
    -p 58 -m icmp6 --icmpv6-type 135 -m hl ~ --hl-eq 255; -m set ~ --match-set six dst,dst
    -m conntrack ! --ctstate SNAT ~ --ctorigsrc fc00:18::1
    -p tcp -m conntrack --ctstate DNAT --ctorigdst fc00:18::12 ~ --ctorigdstport 80""",
}
RECEIVED = "-m rpfilter; -m rpfilter --validmark --invert; -m rpfilter --loose --validmark"
SENT = "-m owner ~ --uid-owner 0; -m owner ~ --uid-owner 1-9; -m owner ~ --gid-owner 7"
NFT = """ip saddr ~ 172.18.0.0/29; ip daddr ~ 10.16.0.1-10.16.0.9; ip6 saddr ~ { fc00:18::1, fd00::/8 }
ip6 daddr ~ fc00:18::12
meta l4proto { tcp, udp } th sport ~ 8080; meta l4proto tcp th dport ~ { 80, 5000-5003 }; tcp sport > 5002
tcp dport <= 80
udp sport < 8080; udp dport >= 8080; sctp sport ~ 1; sctp dport ~ 1; ip protocol ~ icmp; ip6 nexthdr ~ icmpv6
icmpv6 type nd-neighbor-solicit ip6 hoplimit ~ 255; tcp flags ~ syn; tcp flags & (syn | ack) ~ syn; tcp flags == ack
icmp type ~ echo-request; icmpv6 type ~ { echo-reply, 1 }; meta nfproto ~ ipv6; meta iif ~ lo; meta oif ~ eth0
meta iifname ~ "eth*"; meta oifname ~ { "ovn0", "lo" }; meta mark & 6 ~ 4; meta mark | 1 ~ 5; meta mark ^ 1 ~ 4
ct state ~ new; ct state established,untracked; ct state ~ { new, invalid }; ct status dnat; ct status ! snat
ct status & dnat == dnat; ct mark ~ 2; ct original ip daddr ~ 172.18.0.12; ct original ip6 daddr ~ fc00:18::12
ct status ! snat ct original ip saddr ~ 172.18.0.1; ct status ! snat ct original ip6 saddr ~ fc00:18::1
meta l4proto tcp ct original proto-dst ~ 80; ct protocol ~ tcp; ct original protocol ~ icmp
fib saddr type ~ local; fib daddr type ~ { unicast, multicast }; ip daddr . meta l4proto . th dport ~ @services"""
NFT_RECEIVED = """fib saddr oif missing; fib saddr . iif oif exists; fib saddr . mark oif ~ eth0
fib saddr . mark . iif oif missing"""
NFT_SENT = "meta skuid ~ 0; meta skgid ~ { 7, 9-11 }"
HOOKS = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
ADDRESSES = {
    4: ("172.18.0.12", "10.16.0.8", "10.16.0.8:8080"),
    6: ("fc00:18::12", "fd00:10:16::8", "[fd00:10:16::8]:8080"),
}


def variants(rules: str, negation: str = "!") -> Iterator[str]:
    for rule in re.split(r"[;\n]\s*", rules):
        yield from dict.fromkeys((rule.replace("~ ", ""), rule.replace("~", negation)))


def iptables_rules(family: int) -> Iterator[str]:
    yield from (
        "*mangle",
        ":all -",
        ":received -",
        ":sent -",
        ":tested -",
        "-A PREROUTING -p tcp -j received",
    )
    yield "-A OUTPUT -p tcp --syn -j sent"
    for hook in HOOKS:
        yield from (f"-A {hook} -j tested", f"-A {hook} -p tcp --syn -j CONNMARK --set-mark 2")
    yield from ("-A tested -p tcp -g all", "-A tested -p udp -g all")
    yield "-A tested -m conntrack --ctstate NEW,ESTABLISHED -g all"  # without ND and MLD
    for chain, rules in (("all", IPTABLES[family]), ("received", RECEIVED), ("sent", SENT)):
        yield from (f"-A {chain} {rule}" for rule in variants(rules))
    yield from ("COMMIT", "*raw", "-A PREROUTING -p udp -j NOTRACK", "-A OUTPUT -p udp -j NOTRACK")
    yield from ("-A PREROUTING -i ovn0 -j MARK --set-mark 5", "COMMIT", "*nat")
    yield f"-A PREROUTING -p tcp --dport 80 -j DNAT --to {ADDRESSES[family][2]}"
    yield from ("-A POSTROUTING -m conntrack --ctstate DNAT -j MASQUERADE", "COMMIT")


def nft_rules() -> Iterator[str]:
    yield "table inet t { set services { type ipv4_addr . inet_proto . inet_service"
    yield 'elements = { 10.16.0.8 . tcp . 8080 comment "a", 172.18.0.12 . udp . 8080 }; }'
    for chain, rules in (("all_", NFT), ("received", NFT_RECEIVED), ("sent", NFT_SENT)):
        yield from (f"chain {chain} {{", *(f"{rule} counter" for rule in variants(rules, "!=")), "}")
    extra = {"PREROUTING": "meta l4proto tcp jump received;", "OUTPUT": "tcp flags == syn jump sent;"}
    for hook, priority in (("PREROUTING", -250), *((hook, 7) for hook in HOOKS)):
        yield f"chain {hook}{priority} {{ type filter hook {hook.lower()} priority {priority}"
        yield f"icmpv6 type != {{ echo-request, echo-reply }} accept; {extra.get(hook, '')} jump all_; }}"
    yield "}"


def counters(network: Network, iptables: str) -> Counter[str]:
    [mangle] = parse_tables(network.change(f"{iptables}-save -c -t mangle"))
    native = NftTable(network.change("nft -j list table inet t"))
    counted = Counter[str]()
    for chain in ("all", "all_", "received", "sent"):
        for rule in (*read_rules("\n".join(mangle.lines.get(chain, ()))), *(native.rules(chain) or ())):
            counted[rule.text] += rule.packets
    return counted


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("iptables", ["iptables-nft", "ip6tables-nft", "iptables-legacy"])
def test_conditions_count_the_same_packets(iptables: str, monkeypatch: pytest.MonkeyPatch) -> None:
    family = 6 if "6" in iptables else 4
    node, pod, _ = ADDRESSES[family]
    flows = [Flow("client", node), Flow("client", node, 80), Flow("client", node, protocol="udp")]
    flows += [Flow("client", pod, protocol="icmp"), Flow("node", pod), Flow("node", node)]
    predicted = Counter[str]()
    unknown = set()
    evaluate = Rule.effects

    def count(rule: Rule, packet: KernelPacket, context: Context) -> list[Effect]:
        effects = evaluate(rule, packet, context)
        predicted[rule.text] += effects[0].target != MISS
        if effects[1:]:
            unknown.add(rule.text)
        return effects

    monkeypatch.setattr(Rule, "effects", count)
    with linux_network() as network:
        assert network.connects(Flow("client", pod))
        network.change(f"ip -{family} rule add fwmark 5 to {pod} prohibit")
        loaded = {
            "ipset restore": [SETS],
            f"{iptables}-restore": iptables_rules(family),
            "nft -f -": nft_rules(),
        }
        for program, lines in loaded.items():
            network.change("\n".join((f"{program} <<'END'", *lines, "END")))
        for flow in flows:
            record = network.predict(flow)
            assert outcome(record) == "works", record.hops
            assert network.connects(flow)
            real = counters(network, iptables)
            assert real.total() and not unknown
            assert {
                text: (predicted[text], real[text]) for text in real if predicted[text] != real[text]
            } == {}, flow


def test_each_listed_condition_has_a_case() -> None:
    rules = ";".join((*IPTABLES.values(), RECEIVED, SENT))
    rules = re.sub(r"-p (tcp|udp|sctp) ", r"-p \1 -m \1 ", rules)
    used = {
        (name, option)
        for rule in variants(rules)
        for _, name, options in split_extensions(rule)
        for option in options
    }
    assert {
        (name, option) for name, match in MATCHES.items() for option in match.options
    } - used == NOT_LOADED
    assert {*ipsets.SET_TYPES, *ipsets.SET_OPTIONS, *ipsets.MEMBER_OPTIONS} <= set(SETS.split())
    assert [name for name in (*FIELDS, *OPERATORS) if f"{name} " not in NFT + NFT_RECEIVED + NFT_SENT] == []
