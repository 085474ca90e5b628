"""Targets, the order of hooks, marks and routes give the result of a real connection. What is not listed is unread."""

import re
import shlex

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.tables import LIST_NAT_CHAINS, LIST_NFT_TABLES
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.kernel import NodeKernel, _nat_problems
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.linux.netlink import parse_nft_tables
from ko_tui.ovn.linux.nft_statements import STATEMENTS
from ko_tui.ovn.linux.routing import ROUTE_ATTRIBUTES, RULE_ACTIONS, SELECTORS
from ko_tui.ovn.linux.targets import TARGETS, WITHOUT_EFFECT
from ko_tui.ovn.output.nat_rules import read_rules
from tests.support.folders import FIXTURES
from tests.support.linux_node import BOUND_PORT, Flow, Network, linux_network, outcome

NODE, NODE6, POD, POD6 = "172.18.0.12", "fc00:18::12", "10.16.0.8", "fd00:10:16::8"
IN, IN6, OUT, THROUGH = Flow("client", NODE), Flow("client", NODE6), Flow("node", POD), Flow("client", POD)
IN_80, OUT_80 = IN._replace(port=80), OUT._replace(port=80)
# "chain TYPE HOOK PRIORITY RULES" adds a base chain to nftables.
FUNCTIONS = """filter() { iptables -A "$@"; }
for table in raw mangle nat security; do eval "$table() { iptables -t $table -A \\"\\$@\\"; }"; done
chain() { echo "table ${family:-inet} t { chain c$n { type $1 hook $2 priority $3; $4; }; }" | nft -f -; n=$((n + 1)); }
"""
ODD = "-m length --length 1:999"  # not evaluated
TO_POD = f"-p tcp -j DNAT --to-destination {POD}:8080"
MARK_BLOCKS = f"ip rule add fwmark 1 to {POD} prohibit; ip rule add fwmark 1 to 172.18.0.1 prohibit"
MARKED_WAY = f"""ip rule add fwmark 1 lookup 100; ip route add {POD} via 100.64.0.1 table 100
ip route add {POD} via 172.18.0.1
sysctl net.ipv4.conf.ovn0.rp_filter=1; mangle PREROUTING -j MARK --set-mark 1; mangle OUTPUT -j MARK --set-mark 1"""
RELOAD = 'rules=$(nft list ruleset); nft flush ruleset; echo "$rules" | nft -f -'
SIDECAR = "nat OUTPUT -m owner --uid-owner 1337 -j RETURN; nat OUTPUT -p tcp -j REDIRECT --to-ports"
CHAINS = """nft 'table inet t { chain back { return; }; chain stop { drop; }
set seen { type ipv4_addr; flags dynamic; }; }'"""
WORKS = [
    (OUT, """for target in 'AUDIT --type drop' 'CHECKSUM --checksum-fill' 'CLASSIFY --set-class 1:1' \
        'DSCP --set-dscp 8' 'LOG --log-prefix -j' NFLOG 'TCPMSS --set-mss 900' 'TOS --set-tos 16'
        do mangle OUTPUT -p tcp --syn -m length --length 1:999 -j $target; done; raw OUTPUT -j TRACE"""),
    (IN, f"""filter INPUT -p udp {ODD} -j DROP; filter INPUT {ODD} -j ACCEPT
        mangle PREROUTING {ODD} -j MARK --set-mark 1"""),
    (IN, "iptables -N a; filter a -j RETURN; filter a -j DROP; filter INPUT -g a; filter INPUT -j DROP"),
    (IN_80, f"""nat PREROUTING {TO_POD} --persistent
        nat POSTROUTING -p tcp -j MASQUERADE --to-ports 7 --random --random-fully
        raw PREROUTING -i ovn0 -p tcp ! --dport 7 -j DROP"""),
    (THROUGH, """nat POSTROUTING -j SNAT --to-source 100.64.0.2 --random --random-fully --persistent
        raw PREROUTING -d 172.18.0.1 -j DROP"""),
    (OUT_80, f"nat OUTPUT {TO_POD}; iptables-legacy -t nat -A OUTPUT {TO_POD}"),
    (OUT, f"{MARK_BLOCKS}; filter OUTPUT -j MARK --set-xmark 1/1"),
    (IN, f"{MARK_BLOCKS}; mangle PREROUTING -j MARK --set-mark 1"),
    (OUT, f"{MARKED_WAY}; sysctl net.ipv4.conf.all.src_valid_mark=1"),
    (OUT, f"filter INPUT -p tcp -m multiport --dports 111,2049 -j DROP; {RELOAD}"),
    (IN, "chain filter input 0 drop; nft 'add table inet t { flags dormant; }'"),
    (Flow("node", NODE, BOUND_PORT), "true"),
    (IN, f"""{CHAINS}; chain filter input 0 'policy drop; limit rate 1/hour log; counter continue; jump back
        meta nftrace set 1; tcp option maxseg size set 900; tcp dport vmap {{ 80 : goto stop, 8080 : accept }}'"""),
    (IN6, "chain filter input 0 'reject with icmp host-unreachable'"),
    (IN._replace(protocol="udp"), "chain filter input 0 'reject with tcp reset'"),
    (IN_80, f"""chain nat prerouting 5 'tcp dport 80 dnat ip to \
        numgen random mod 2 map {{ 0 : {POD} . 8080, 1 : 10.16.0.9 . 8080 }}'
        chain filter prerouting 0 'tcp dport 80 drop'; chain nat postrouting 0 'masquerade fully-random'"""),
    (IN6._replace(port=80), f"""chain nat prerouting 0 'tcp dport 80 dnat ip6 to [{POD6}]:8080'
        chain nat postrouting 0 'snat ip6 to fd00:100:64::2'; ip6tables -t raw -A PREROUTING -d fc00:18::1 -j DROP"""),
    (IN_80, f"""nat PREROUTING {TO_POD}; chain nat prerouting -99 'tcp dport 80 redirect to 9'
        chain filter prerouting -199 notrack"""),
    (IN, """family=netdev chain filter 'ingress device eth0' 0 'tcp dport 22 drop'
        family=bridge chain filter input 0 drop"""),
    (OUT, f"""ip rule add tos 0x10 lookup main; ip rule add uidrange 5-9 prohibit; ip rule add oif ovn0 prohibit
        ip route add {POD} via 100.64.0.1 dev ovn0 src 100.64.0.2 metric 3 proto static scope global onlink \
        mtu lock 1300 advmss 900 initcwnd 9 initrwnd 9 hoplimit 64"""),
    (OUT, f"ip nexthop add id 1 via 100.64.0.1 dev ovn0; ip route add {POD} nhid 1"),
    (Flow("node", POD6), f"ip route add {POD6} via fd00:100:64::1 pref high expires 900"),
    (IN_80, f"""nat PREROUTING -m recent --rcheck --seconds 9 --reap {TO_POD}
        nat PREROUTING -m statistic --mode random --probability 0.5 -m recent --set {TO_POD}
        nat PREROUTING -p tcp -j DNAT --to 10.16.0.9:8080"""),
    (IN_80, f"""{CHAINS}; nat PREROUTING -j MARK --set-mark 1; nft add chain inet t pod
        nft add rule inet t pod 'update @seen {{ ip saddr }} meta l4proto tcp dnat ip to {POD}:8080'
        chain nat prerouting -100 'ip saddr @seen goto pod; numgen random mod 1 vmap {{ 0 : goto pod }}'"""),
    (OUT_80, f"""nat OUTPUT {TO_POD}; raw PREROUTING -i ovn0 ! -d {NODE} -j DROP
        for port in 81:100.64.0.2 80:{NODE}; do nat POSTROUTING -p tcp -m addrtype --src-type LOCAL -m conntrack \
        --ctstate DNAT --ctorigdst {POD} --ctorigdstport ${{port%:*}} -j SNAT --to-source ${{port#*:}}; done"""),
    (OUT, "ip rule add pref 1 goto 32766; ip rule add pref 2 prohibit"),
]  # fmt: skip
FAILS = [
    (IN, "security INPUT -j DROP"),
    (IN, f"filter INPUT {ODD} -j DROP; filter INPUT -j REJECT --reject-with icmp-host-prohibited"),
    (IN, f"raw PREROUTING {ODD} -j DROP; filter OUTPUT -j DROP"),
    (IN, "nat INPUT -j SNAT --to-source 192.0.2.9; ip route add prohibit 192.0.2.9"),
    (IN_80, f"nat PREROUTING {TO_POD}; raw PREROUTING -j CT --notrack"),
    (IN_80, f"nat PREROUTING {TO_POD}; raw PREROUTING -i ovn0 -j NOTRACK"),
    (IN_80, f"nat PREROUTING {TO_POD}; chain filter prerouting -201 notrack"),
    (IN_80, f"nat PREROUTING {TO_POD}; chain nat prerouting -101 'tcp dport 80 redirect to 9'"),
    (IN, f"{MARK_BLOCKS}; mangle PREROUTING -j CONNMARK --set-xmark 1/1; mangle OUTPUT -j CONNMARK --restore-mark"),
    (IN, """mangle PREROUTING -j MARK --set-mark 7; mangle INPUT -j CONNMARK --save-mark --nfmask 3 --ctmask 3
        filter OUTPUT -m connmark --mark 3 -j DROP"""),
    (IN, f"{MARK_BLOCKS}; chain filter input 0 'ct mark set 1'; chain route output 0 'meta mark set ct mark'"),
    (IN, f"{MARK_BLOCKS}; mangle PREROUTING -j MARK --set-mark 1; sysctl net.ipv4.tcp_fwmark_accept=1"),
    (OUT, MARKED_WAY),
    (OUT, f"{SIDECAR} 15001"),
    (IN, "filter INPUT -j ACCEPT; chain filter input 0 'policy drop'"),
    (IN, "chain filter input 0 'policy drop; ct state new accept'"),
    (IN, f"{CHAINS}; chain filter input 0 'policy drop; goto back; accept'"),
    (IN, "filter INPUT; nft add rule ip filter INPUT ip saddr { 172.18.0.1, 172.18.0.5 } counter drop"),
    (IN, "nft 'table ip filter { chain own { type filter hook input priority 0; drop; }; }'"),
    (Flow("node", POD6), "ip6tables -A INPUT -p 58 -m hl --hl-eq 255 -j DROP"),
    (Flow("node", POD6), "chain filter postrouting 0 'meta l4proto 58 ip6 hoplimit 255 drop'"),
    (Flow("node", "100.64.0.2", BOUND_PORT), "true"),
    (OUT, "ip rule add uidrange 0-0 ipproto tcp dport 8080 prohibit"),
    (THROUGH, f"ip rule add from {POD} iif ovn0 sport 8080 prohibit"),
    (OUT, "ip rule add pref 1 lookup main suppress_prefixlength 16 realms 1 proto static; ip rule add pref 2 prohibit"),
]  # fmt: skip
PARTLY = [
    (IN, "filter INPUT -m statistic --mode random --probability 0.5 -j DROP"),
    (IN, "chain filter input 0 'numgen inc mod 2 vmap { 0 : drop }'"),
]
UNREAD = [
    (IN, f"filter INPUT {ODD} -j DROP", "length"),
    (IN, f"filter INPUT {ODD} -j ACCEPT; iptables -P INPUT DROP", "length"),
    (IN, "filter INPUT -m socket -j DROP", "socket"),
    (IN, "filter INPUT -m addrtype --dst-type LOCAL --limit-iface-in -j DROP", "addrtype"),
    (THROUGH, "mangle PREROUTING -j TTL --ttl-set 1", "TTL"),
    (IN, "raw PREROUTING -j CT --zone 3", "zone"),
    (OUT, f"{MARK_BLOCKS}; mangle OUTPUT {ODD} -j MARK --set-mark 1", "length"),
    (IN, f"raw PREROUTING {ODD} -j MARK --set-mark 1; filter INPUT -m mark --mark 1 -j DROP", "length"),
    (IN, """ipset create s hash:ip; filter INPUT -j SET --add-set s src --exist
        filter INPUT -m set --match-set s src -j DROP""", "match-set"),
    (IN, """ipset create s hash:net,iface; ipset add s 172.0.0.0/8,eth0
        filter INPUT -m set --match-set s src,src -j DROP""", "match-set"),
    (IN, """ipset create s hash:net; ipset add s 172.18.0.1 nomatch
        filter INPUT -m set --match-set s src -j DROP""", "match-set"),
    (IN, f"{CHAINS}; chain filter input 0 'update @seen {{ ip saddr }}; ip saddr @seen drop'", "ip saddr @seen drop"),
    (OUT_80, f"nat OUTPUT {TO_POD}; iptables-legacy -t nat -A OUTPUT -p tcp -j DNAT --to :9", ":8080; .* :9"),
    (IN_80, f"nat PREROUTING {TO_POD}-8081", "8081"),
    (IN, "chain filter input 0 'meta mark set 1'; filter INPUT -m mark --mark 1 -j DROP", "--mark"),
    (OUT, f"{SIDECAR} 8080", "proxy"),
    (OUT, "nat OUTPUT -j DNAT --to 127.0.0.1", "proxy"),
    (IN, "filter INPUT; nft add rule ip filter INPUT tcp window 4 counter drop", "tcp window 4"),
    (IN, "chain filter input 0 'ip dscp set 3'", "dscp"),
    (IN, "chain filter 'ingress device eth0' 0 drop", "inet t"),
    (IN, "family=netdev chain filter 'ingress device eth0' 0 'policy drop; ip protocol tcp accept'", "netdev t"),
    (IN, "family=arp chain filter input 0 'arp operation request drop'", "arp t"),
    (IN, """tc qdisc add dev eth0 ingress
        tc filter add dev eth0 ingress u32 match u32 0 0 action mirred egress redirect dev lo""", "tc"),
    (IN, "tc qdisc add dev eth0 clsact; tc filter add dev eth0 egress bpf bytecode '1,6 0 0 0'", "tc"),
    (OUT, "ip rule add tos 0x10 prohibit", "tos"),
    (OUT, f"ip route add {POD} via 100.64.0.1 hoplimit 1", "hoplimit"),
    (OUT, f"ip route add {POD} via 100.64.0.1 window 1", "window"),
    (OUT, f"ip route add {POD} nexthop via 100.64.0.1 weight 2 nexthop via 172.18.0.1", "nexthop"),
]  # fmt: skip
KUBE_OVN = "xz -dc dual-stack.ipset.xz | ipset restore"
USUAL_NODES = {
    "kube-proxy iptables": "restore dual-stack",
    "kube-proxy nftables": "restore kube-proxy-nftables; load kube-proxy",
    "ufw": "restore ufw",
    "firewalld": "restore kube-proxy-nftables; load kube-proxy; load firewalld",
    "docker": "restore dual-stack; iptables-restore -n docker.iptables",
}
LOADERS = """load() { xz -dc $1.nft.xz | nft -f -; }
restore() { for tool in iptables ip6tables; do xz -dc $1.iptables.xz |
    sed -n "s/-m nfacct --nfacct-name *[a-z_]*//; /by $tool-save/,/^COMMIT/p" | $tool-restore; done; }"""
OTHER_SERVICES = """for tool in iptables ip6tables; do
    { echo '*nat'; seq -f '-N KUBE-SEP-%016g' 600; echo COMMIT; } | $tool-restore -n; done"""
SERVICE, ENDPOINT = f"KUBE-SVC-{'A' * 16}", f"KUBE-SEP-{'A' * 16}"
ONE_SERVICE = f"""{OTHER_SERVICES}; nat() {{ iptables -t nat "$@"; }}
nat -N KUBE-SERVICES; nat -N {SERVICE}; nat -N {ENDPOINT}; nat -A PREROUTING -j KUBE-SERVICES
nat -A KUBE-SERVICES -d 10.96.1.10 -m comment --comment 'a -c 1 2' -j {SERVICE}; nat -A {SERVICE} -j {ENDPOINT}
nat -A {ENDPOINT} -p tcp -j DNAT --to {POD}:8080
"""
TO_SERVICE = Flow("client", "10.96.1.10", 80)


def assert_agrees(network: Network, flow: Flow) -> str:
    record = network.predict(flow)
    predicted = outcome(record)
    by_chains = network.predict(flow, netns="")
    assert (outcome(by_chains), by_chains.finding) == (predicted, record.finding)
    connects = network.connects(flow, 5 if predicted == "works" else 0.05)
    assert predicted == ("works" if connects else "fails"), (flow, record.hops, record.finding)
    return predicted


@pytest.mark.sample(cases=17)
@pytest.mark.parametrize(("flow", "change"), WORKS + FAILS, ids=range(len(WORKS + FAILS)))
def test_result_is_that_of_a_real_connection(flow: Flow, change: str) -> None:
    with linux_network() as network:
        network.change(FUNCTIONS + change)
        assert assert_agrees(network, flow) == ("works" if (flow, change) in WORKS else "fails")


@pytest.mark.parametrize(("flow", "change"), PARTLY, ids=["iptables", "nftables"])
def test_random_drop_loses_a_part(flow: Flow, change: str) -> None:
    with linux_network() as network:
        network.change(FUNCTIONS + change)
        assert outcome(network.predict(flow)) == "partly"


@pytest.mark.sample(cases=10)
@pytest.mark.parametrize(("flow", "change", "named"), UNREAD, ids=[case[2] for case in UNREAD])
def test_what_is_not_listed_is_unread(flow: Flow, change: str, named: str) -> None:
    with linux_network() as network:
        network.change(FUNCTIONS + change)
        record = network.predict(flow)
    assert outcome(record) == "unread"
    assert re.search(named, next(step.text for step in record.hops if step.effect is Effect.NOT_READ))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", USUAL_NODES)
def test_usual_node_is_read_to_the_end(name: str) -> None:
    families = ((NODE, POD, "172.18.0.1", "10.96.1.10"), (NODE6, POD6, "fc00:18::1", "fd00:10:96::110"))
    with linux_network() as network:
        network.change("\n".join((f"cd {FIXTURES}/real/node", LOADERS, KUBE_OVN, USUAL_NODES[name])))
        network.change(OTHER_SERVICES)
        for node, pod, outside, service in families:
            for flow in (Flow("node", pod), Flow("node", service, 80), Flow("client", node, protocol="icmp")):
                assert assert_agrees(network, flow) == "works", flow
            for sender in ("client", "server", "node"):
                for target in (
                    (node,),
                    (node, 30080),
                    (node, 30081),
                    (node, 31999),
                    (service, 80),
                    (service, 81),
                ):
                    assert_agrees(network, Flow(sender, *target))
            for flow in (Flow("server", outside), Flow("client", pod), Flow("client", node, protocol="udp")):
                assert_agrees(network, flow)


def test_a_node_lists_only_the_chains_of_the_packet() -> None:
    with linux_network() as network:
        network.change(ONE_SERVICE)
        assert outcome(network.predict(TO_SERVICE, netns="")) == "works"
    assert [run.argv[-1] for run in network.runs if LIST_NAT_CHAINS[-1] in run.argv] == ["common", SERVICE]
    assert not [run for run in network.runs if run.tool.endswith("-save") or "KUBE-SEP-0" in run.stdout]


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (f"nat -F {ENDPOINT}", "fails"),
        (f"nat -N 'a;b'; nat -A 'a;b' -j ACCEPT; nat -I {ENDPOINT} -g 'a;b'", "fails"),
        (f"iptables-legacy -t security -A FORWARD -d {POD} -j DROP", "fails"),
        (f"iptables -t security -A FORWARD -d {POD} -j DROP", "fails"),
        (f"nat -F PREROUTING; iptables-legacy -t nat -A PREROUTING -p tcp -j DNAT --to {POD}:8080", "works"),
        (
            f"nat -F {ENDPOINT}; nft add rule ip nat {ENDPOINT} ip saddr 9.0.0.1-9.0.0.5 tcp dport 80 dnat {POD}:8080",
            "fails",
        ),
        ("nft 'add chain ip nat other { type filter hook forward priority 5; policy drop; }'", "fails"),
        ("nft 'add chain ip nat POSTROUTING { type filter hook forward priority 5; policy drop; }'", "fails"),
        (
            f"{{ echo '*nat'; seq -f '-I {SERVICE} -j KUBE-SEP-%016g' 600; echo COMMIT; }} | iptables-restore -n",
            "works",
        ),
    ],
    ids=["empty", "name", "legacy", "security", "legacy nat", "native", "base chain", "other hook", "large"],
)
def test_single_chains_give_the_result_of_whole_tables(change: str, expected: str) -> None:
    with linux_network() as network:
        network.change(ONE_SERVICE + change)
        whole, by_chains = network.predict(TO_SERVICE), network.predict(TO_SERVICE, netns="")
        assert (outcome(by_chains), by_chains.finding) == (outcome(whole), whole.finding)
        assert outcome(by_chains) in (expected, "unread" if "nft " in change else expected)


@pytest.mark.parametrize("flushed", ["", "KUBE-SERVICES", "OVN-POSTROUTING"])
def test_the_check_of_a_node_reads_all_chains_only_to_prove_a_fault(flushed: str) -> None:
    with linux_network() as network:
        network.change(f"{ONE_SERVICE}nat -N OVN-POSTROUTING; nat -A POSTROUTING -j OVN-POSTROUTING")
        network.change(
            "iptables -t nat -A OVN-POSTROUTING -j RETURN" + (flushed and f"; iptables -t nat -F {flushed}")
        )
        problems = list(_nat_problems(Stack(Model(None), "node", "", 4), NodeKernel("node", "node")))
    assert [problem.chain for problem in problems] == flushed.split()
    assert any(run.tool.endswith("-save") for run in network.runs) == bool(flushed)


def test_the_rules_of_a_dormant_table_give_no_verdict() -> None:
    with linux_network() as network:
        network.change(ONE_SERVICE + "nft 'add table ip nat { flags dormant; }'")
        assert outcome(network.predict(TO_SERVICE, netns="")) == "unread"


def test_chains_that_are_deleted_during_a_listing_hide_no_other() -> None:
    delete = "{ echo '*nat'; seq -f '-X KUBE-SEP-%016g' 50; echo COMMIT; } | iptables-restore -n 2>/dev/null"
    *python, script = LIST_NAT_CHAINS
    script = script.replace(
        "f.read(65536)", f"(kind == 4 and subprocess.run({delete!r}, shell=True), f.read(65536))[1]"
    )
    with linux_network() as network:
        network.change(ONE_SERVICE)
        listing = network.change(shlex.join((*python, script, "iptables-nft", "common")))
    assert f"-A {ENDPOINT} " in listing, "the whole table"


def test_a_chain_that_cannot_be_read_is_not_empty() -> None:
    with linux_network() as network:
        network.change(ONE_SERVICE)
        read = network.read

        def time_out(netns: str, *argv: str) -> CommandRun:
            if SERVICE in argv:
                raise UnreadError("timeout")
            return read(netns, *argv)

        network.read = time_out
        assert outcome(network.predict(TO_SERVICE, netns="")) == "unread"


@pytest.mark.parametrize("family", [4, 6])
def test_a_listing_has_the_lines_of_iptables_save(family: int) -> None:
    with linux_network() as network:
        network.change(f"cd {FIXTURES}/real/node\n{LOADERS}\n{KUBE_OVN}; restore ufw")
        network.change("""iptables -A FORWARD -m comment --comment '" -c 1 2' -c 7 90 -j DROP""")
        stack = Stack(Model(None), "node", "", family)
        listed = [stack.tables(name)[0] for name in ("filter", "mangle", "nat")]
        assert not [run for run in network.runs if run.tool.endswith("-save")]
        for table in listed:
            [saved] = stack.whole_tables(table.name)
            assert table.policies == saved.policies
            assert table.lines.get("FORWARD") == saved.lines.get("FORWARD")
            for chain in saved.policies:  # packets of the kernel may change the counters of the others
                assert [rule.text for rule in read_rules("\n".join(table.lines.get(chain, ())))] == [
                    rule.text for rule in read_rules("\n".join(saved.lines.get(chain, ())))
                ]


def test_rules_around_ipvs_are_read_to_the_end(monkeypatch: pytest.MonkeyPatch) -> None:
    """Not every kernel has IPVS, so no packet is sent."""
    targets = (("10.96.1.10", 80), ("203.0.113.80", 80), (NODE, 30080))
    servers = {("tcp", f"{address}:{port}"): [f"{POD}:8080"] for address, port in targets}
    monkeypatch.setattr(Stack, "virtual_servers", lambda _: servers)
    with linux_network() as network:
        network.change(
            f"cd {FIXTURES}/real/node\n{LOADERS}\n{KUBE_OVN}; restore kube-proxy-nftables; . ./ipvs.sh"
        )
        flows = [Flow(sender, *target) for sender in ("client", "server", "node") for target in targets]
        assert {outcome(network.predict(flow)) for flow in flows} == {"works"}
        assert assert_agrees(network, Flow("client", "10.96.1.10")) == "fails"


def test_only_a_table_with_a_native_rule_needs_nft() -> None:
    with linux_network() as network:
        network.change(
            f"cd {FIXTURES}/real/node\n{LOADERS}\n{KUBE_OVN}; restore ufw; iptables -t raw -A OUTPUT -j TRACE"
        )
        network.change("nft add rule ip nat OUTPUT ip saddr 10.0.0.1-10.0.0.5 counter")
        tables = parse_nft_tables(network.read("", *LIST_NFT_TABLES, "raw,mangle,filter,nat").stdout)
    assert [table[:2] for table in tables if table.needs_nft] == [("ip", "nat")]


def test_each_listed_item_has_a_case() -> None:
    text = "\n".join((CHAINS, *(case[1] for case in WORKS + FAILS + UNREAD)))
    for name, target in TARGETS.items():
        uses = re.findall(rf"-j {name}\b[^;\n]*", text)
        assert {name, *target.options} <= set(" ".join(uses).split())
    listed = {*WITHOUT_EFFECT, *STATEMENTS, *SELECTORS, *RULE_ACTIONS, *ROUTE_ATTRIBUTES}
    assert listed - set(re.findall(r"\w+", text)) == {"error"}  # only older releases of ip print it
