"""The allow lists of the guard: those of ``allowed.toml``, and the scripts that read drops and firewalls."""

import re
from collections.abc import Iterable, Sequence
from pathlib import Path

from msgspec import Struct

from ko_tui.backend.access.guard import capture, probe
from ko_tui.backend.access.guard.arguments import OptionPatterns
from ko_tui.ovn.layout.register_layout import openflow_bit, register_layout
from ko_tui.ovn.versions import KNOWN
from ko_tui.util.data_files import load_toml

_ALLOWED = load_toml(Path(__file__).with_name("allowed.toml"))


def _one_of(patterns: Iterable[object]) -> str:
    """Return a pattern for Python, grep and sed that matches any of these."""
    first, *others = sorted(set(map(str, patterns)))
    return f"({'|'.join([first, *others])})" if others else first


# The scripts are the same for all releases of OVN, so they have the registers of each.
_LAYOUTS = [register_layout(version) for version in KNOWN]
HINT_REGISTER = _one_of(layout.hint_drop.partition("[")[0] for layout in _LAYOUTS)
_HINT_FIELD = _one_of(openflow_bit(layout.hint_drop)[0] for layout in _LAYOUTS)
_DENIALS = {openflow_bit(bit) for layout in _LAYOUTS for bit in (layout.acl_drop, layout.acl_reject)}
_VERDICT_FIELD = _one_of(field for field, _ in _DENIALS)
_DENIAL = _one_of(
    f"{name}.{_one_of(bit for field, bit in _DENIALS if field == name)}." for name, _ in _DENIALS
)


def _read_word_sets(table: str) -> dict[str, frozenset[str]]:
    return {name: frozenset(text.split()) for name, text in _ALLOWED[table].items()}


def _read_options(table: str) -> dict[str, str | None]:
    """Return the option patterns of a table, with those of the tables that its key ``like`` names."""
    rows = dict(_ALLOWED["options"][table])
    patterns: dict[str, str | None] = {}
    for included in rows.pop("like", "").split():
        patterns |= _read_options(included)
    for names, pattern in rows.items():
        patterns |= dict.fromkeys(names.split(), pattern or None)
    return patterns


# Patterns of operands.
NAME: str = _ALLOWED["operands"]["name"]
CTL_TABLE: str = _ALLOWED["operands"]["ctl_table"]
BRIDGE: str = _ALLOWED["operands"]["bridge"]
DATAPATH: str = _ALLOWED["operands"]["datapath"]
INTERFACE: str = _ALLOWED["operands"]["interface"]
OVSDB_SERVER: str = _ALLOWED["operands"]["ovsdb_server"]
OVSDB_FILE: str = _ALLOWED["operands"]["ovsdb_file"]

COMMANDS = _read_word_sets("commands")
STRICT = _read_word_sets("strict")
OPTIONS = {name: _read_options(name) for name in _ALLOWED["options"]}
CTL = {
    tool: {name: frozenset(options.split()) for options, names in rows.items() for name in names.split()}
    for tool, rows in _ALLOWED["ctl"].items()
}
"""ovn-nbctl or a similar tool -> command -> its options, in addition to those of the tool."""
ABOUT_TOOLS = frozenset({*CTL, "ovs-ofctl", "ovs-dpctl", "ovs-appctl", "ovn-appctl"})
"""The tools that may print their help and version."""
DAEMONS: dict[str, str] = _ALLOWED["sockets"]
"""Daemon -> pattern of the name of its control socket."""
_DPCTL_FLAGS = {f"dpctl/{command}": OPTIONS["dpctl-flags"] for command in COMMANDS["ovs-dpctl"]}
APPCTL = {
    daemon: commands | COMMANDS["every-daemon"] for daemon, commands in _read_word_sets("appctl").items()
}
"""Daemon -> its read-only commands."""
APPCTL["ovs-vswitchd"] |= frozenset(_DPCTL_FLAGS)
APPCTL_FLAGS = _DPCTL_FLAGS | {command: flags for command, flags in OPTIONS.items() if "/" in command}
"""Command of a daemon -> its options."""


def tool_options(tool: str) -> OptionPatterns:
    """Return the options of ovn-nbctl or a similar tool that apply to all its commands."""
    return OPTIONS["ovs-vsctl" if tool == "ovs-vsctl" else "ctl"]


# DROPPING prints the flows of br-int that drop packets, or that set the verdict "drop" for a later table: those of port
# security, and since OVN 23.06 those of ACLs. It filters in the pod, because all flows of a large node are 25 MB and
# these are a few kB.
#
# Its last argument is a list of flow selectors, one for each run of ovs-ofctl. Four run at a time, because starting
# them takes most of the time; the pipes keep their outputs apart. For a flow without packets, only its selector is
# printed. A line of COMPLETE is missing if an ovs-ofctl failed. The counters of the tables, of the datapath and of its
# ports follow the flows. Then come the kernel's: devices with errors or drops and those of Open vSwitch, qdiscs with
# drops, UDP, and conntrack, whose file Ubuntu's kernels lack.
_LOGGED = "controller.userdata=00.00.00.07.00.00.00.00.0[12][^ ]*"  # an ACL that logs: verdict 1, drop, or 2, reject
_SAMPLED = "sample.[^)]*.$"  # in place of a drop, while OVN's drop sampling is on
# ovn-controller sends another packet instead: an ARP or ND request (00, 09), an ICMP error (0a, 0e, 14), a TCP reset
# (0b), or the reply to a rejected packet (16). These are the opcodes of include/ovn/actions.h.
_REPLACED = f"(load:0->{_HINT_FIELD}[^,]*,)?controller.userdata=00.00.00.(0[09abe]|14|16)[^ ]*"
DROP_ACTIONS = (
    f"(drop|{_SAMPLED}|load:0x1->(NXM_NX_REG10.12.|{_DENIAL})|{_LOGGED}|{_REPLACED}"
    f"|ct.commit,[^ ]*load:0x1->NXM_NX_CT_(MARK|LABEL).0...(,{_LOGGED}|,{_SAMPLED}|,{_REPLACED})?$"  # blocked too
    f"|(load:0->{_VERDICT_FIELD}[^,]*,?)+({_SAMPLED})?$)"  # default_acl_drop: no verdict, and no further table
)
DROPPING = (
    "sh",
    "-c",
    "export LC_ALL=C; "
    "d() { n=0; for flows in $2; do n=$((n + 1)); [ $((n % 4)) != $1 ] "
    "|| ovs-ofctl --timeout=60 --no-names dump-flows br-int $flows || return; done; echo complete $1; }; "
    '{ d 0 "$1" | { d 1 "$1"; cat; } | { d 2 "$1"; cat; } | { d 3 "$1"; cat; }; } '
    f'| grep -E "^complete|actions={DROP_ACTIONS}" '
    '| sed -E "s/^ cookie=0x0,.* n_packets=0,.*/cookie=0\\/-1/; '
    f"s/^.*, n_packets=0,.*[ ,](({HINT_REGISTER}|ct_mark)=0x[0-9a-f]+.0x[0-9a-f]+),.*/\\1/; "
    's/^.* (table=[0-9]+), n_packets=0,.*/\\1/" | sort -u; ovs-ofctl --timeout=60 dump-tables br-int; '
    "{ ovs-appctl --timeout=30 coverage/show; ovs-appctl --timeout=30 dpctl/show -s; } "
    '| grep -E "^(datapath_drop|drop_action|conntrack_full)|^(netdev|system)@|^  (port|lookups)|dropped:[1-9]"; '
    '{ ip -o -s link show || echo unread ip; } | grep -E "^unread|^[0-9]+: (ovs-|[a-z]+_sys_)'
    '|(mcast|collsns)[^0-9]+[0-9]+ +[0-9]+( +0){0,2} +[1-9]"; '
    '{ tc -s qdisc show || echo unread tc; } | grep -B 1 -E "^unread|dropped [1-9]"; '
    'grep -hsE "^Udp(:|6NoPorts)" /proc/net/snmp /proc/net/snmp6; '
    "grep -s . /proc/net/stat/nf_conntrack || conntrack -S || echo unread conntrack",
    "drops",
)
# FAULT_COUNTERS prints what a trace needs to know about the load of a node. First come the drop counters of
# ovs-vswitchd, which have a rate. Those of the kernel have none. They follow the uptime, and are read twice if the
# datapath or a NIC has ever lost a packet. Then come the conntrack tables, in the format of ct-get-limits, and, only
# if a zone has a limit, all zones with their owners.
FAULT_COUNTERS = (
    "sh",
    "-c",
    'o() { ovs-appctl -T 2 "$@"; }; v=$(o coverage/show) || exit; exec 2>/dev/null; '
    'echo "$v" | grep -E "^(conntrack_|datapath_drop|drop_action)"; '
    'k() { cat /proc/uptime; o dpctl/show | grep -E "^(netdev|system)@|^  lookups"; '
    'ip -o -s link show | grep -v _h@ | grep -E "(mcast|collsns)[^0-9]+[0-9]+ +[0-9]+ +(0 +[0-9]+ +)?[1-9]"; '
    "grep . /proc/net/stat/nf_conntrack || conntrack -S; }; "
    'v=$(k); echo "$v"; case $v in *lost:[1-9]*|*mtu*) sleep 0.2; k;; esac; '
    "f=/proc/sys/net/netfilter/nf_conntrack; echo zone=kernel,limit=$(cat ${f}_max),count=$(cat ${f}_count); "
    "case $v in *netdev@*) echo zone=userspace,limit=$(o dpctl/ct-get-maxconns),count=$(o dpctl/ct-get-nconns);; "
    "esac; case $(o dpctl/ct-get-limits) in *limit=[1-9]*) v=$(ovn-appctl -T 2 -t ovn-controller ct-zone-list); "
    'echo "$v" | sed "s/^/owner /"; o dpctl/ct-get-limits zone=0$(echo "$v" | sed "s/.* /,/" | tr -d "\\n");; '
    "esac; true",
)
COMPLETE = frozenset(f"complete {number}" for number in range(4))
ALL_FLOWS = "cookie=0/0"
OWN_FLOWS = "cookie=0/-1"  # flows of ovn-controller that have no logical flow
_MARK = f"({HINT_REGISTER}|ct_mark)=0x[0-9a-f]{{1,8}}/0x[0-9a-f]{{1,8}}"
_SELECTOR = rf"({ALL_FLOWS}|{OWN_FLOWS}|table=[0-9]{{1,3}}|{_MARK})"

# Until 1.17, the image has no nft. This requests two kinds of dumps from NETLINK_NETFILTER, and prints them in hex.
# The first line is the reply to NFT_MSG_GETTABLE (1). Then, for IPv4, IPv6 and each table in the argument, a line has
# the distinct expressions of NFT_MSG_GETRULE (7) that load a field or search a set: ovn/linux/netlink.py reads them.
_LOADS = r'rb"(?s)\x01\0(?=(payload\0.{68}|meta\0.{55}|lookup\0))"'
LIST_NFT_TABLES = (
    "python3",
    "-ISc",
    "import _socket, re, struct, sys; s = _socket.socket(16, 3, 12); s.setblocking(0); "
    'f = open(s.fileno(), "rb", 0); dump = lambda kind, ip, name: '
    's.send(struct.pack("IHH8xB3xHH12s", 36, 2560 + kind, 769, ip, 16, 1, name.encode())) '
    "and iter(lambda: f.read(65536), None); "
    'print(b"".join(dump(1, 0, "x")).hex()); '
    "[print(ip, name, *{load.hex() for part in dump(7, ip, name) "
    f"for load in re.findall({_LOADS}, part)}}) "
    'for ip in (2, 10) for name in sys.argv[1].split(",")]',
)
# This lists a part of the table nat, where kube-proxy has a chain for each Service and endpoint. Its arguments are the
# program and a start. COMMON_CHAINS lists all other chains, by NFT_MSG_GETCHAIN (4), or the whole table if
# that takes less time, or if a change has interrupted the dump (NLM_F_DUMP_INTR), which may then lack chains.
# The chain of a Service lists itself and those below it, up to 200. A name reaches iptables only
# as the value of an option. Two lines follow: the expressions as above, and the prefixes of the omitted chains.
SERVICE_CHAIN = "KUBE-(?:SVC|SVL|SEP|EXT|XLB|FW)-[A-Z0-9]{16}"
COMMON_CHAINS = "common"
LIST_NAT_CHAINS = (
    "python3",
    "-ISc",
    "import _socket, re, struct, subprocess, sys; s = _socket.socket(16, 3, 12); s.setblocking(0); "
    'f = open(s.fileno(), "rb", 0); ip = 10 if "6" in sys.argv[1] else 2; start = sys.argv[2].encode(); '
    f'service = re.compile(b"{SERVICE_CHAIN}"); '
    'dump = lambda kind, c: s.send(struct.pack("IHH8xB3xHH4sHH256s", size := 288 if c else 28, '
    '2560 + kind, 769, ip, 8, 1, b"nat", 260, 2, c)[:size]) and b"".join(iter(lambda: f.read(65536), None)); '
    f'names = start == b"{COMMON_CHAINS}" and '
    r'not re.search(rb"\x03[\n\0]\x12\0{5}", d := dump(4, b"")) and '
    r're.findall(rb"(?s)\x01\0nat\0(?:\x0c\0\x02\0.{8})?..\x03\0([^\0]+)", d) or []; '
    "todo = [c for c in names if not service.fullmatch(c)]; "
    'todo = service.findall(start) or len(todo) * 20 < len(names) and todo or [b""]; '
    'out = [(text := subprocess.check_output([sys.argv[1], "-t", "nat", "-v", '
    'b"--list-rules" + (c and b"=" + c)]), '
    'service.fullmatch(c) and todo.extend({*re.findall(b"-[jg] (%s)" % service.pattern, text)} - {*todo}), '
    "len(todo) > 200 and sys.exit(1))[0] for c in todo]; "
    "sys.stdout.buffer.writelines(out); "
    f"print(*{{load.hex() for c in todo for load in re.findall({_LOADS}, dump(7, c))}}); "
    "print(*{c[:-16].decode() for c in {*names} - {*todo} if todo[0]})",
)
# This lists the sockets of a network namespace, and looks at 30,000 at most. Sockets are alike if they have one state,
# and all or none retransmit or have unread data. Of these it prints a sample, and a smaller one for each peer and
# service port.
MAX_ALIKE_SOCKETS = 100
MAX_SOCKETS_OF_PEER = 20
LIST_SOCKETS = (
    "sh",
    "-c",
    'ss -HOatuoni | awk \'NR > 30000 { exit } { p = $5; h = $6; sub(/.*:/, "", p); if (p + 0 < 32768) '
    "sub(/[0-9*]+$/, p, h); k = $2 (/timer:.on/ && !/s,0/) ($3 > 0) } "
    f"n[k h]++ < {MAX_SOCKETS_OF_PEER} && n[k]++ < {MAX_ALIKE_SOCKETS} "
    "{ $1 = $1; print }'",
)
# This lists the connections that a logical port (the first argument) has opened from some addresses (the second). First
# come the kernel's timeouts and the size of the table. ovs-vswitchd reads the whole table in its main thread, whatever
# the zone, so a large one is not dumped. The newest entries are printed: 20 for each destination and second, and 500
# for each group of states.
MAX_CONNTRACK_ENTRIES = 50_000
LIST_CONNTRACK = (
    "sh",
    "-c",
    "export LC_ALL=C; d=/proc/sys/net/netfilter/nf_conntrack; "
    'z=$(ovs-vsctl --timeout=5 --if-exists get Bridge br-int "external_ids:ct-zone-$1" | tr -dc 0-9); '
    "grep -s . ${d}_tcp_timeout_syn_* ${d}_tcp_timeout_time_wait ${d}_udp_timeout; "
    "n=$(ovs-appctl --timeout=5 dpctl/ct-get-nconns 2>/dev/null || cat ${d}_count); echo count:$n; "
    f'[ "$z" ] && [ "$n" -le {MAX_CONNTRACK_ENTRIES} ] || exit 0; '
    'ovs-appctl --timeout=5 dpctl/dump-conntrack -m -s zone=$z | grep -F "$(printf "orig=(src=%s,\\n" $2)" '
    '| sed -E "s/.*,timeout=([0-9]+).*/\\1 &/" | sort -rn '
    "| awk -F, 'n[$1 $3 $5]++ < 20 && n[/SYN_/, /ESTABL/]++ < 500' | cut -d ' ' -f 2",
    "conntrack",
)
NFT_LISTING = ("nft", "-j", "list", "table", "ip6?|inet|arp|bridge|netdev", "[A-Za-z_][A-Za-z0-9_.-]*")
NETNS_OPTION = r"--net=/(var/)?run/netns/[A-Za-z0-9_-][A-Za-z0-9._-]*"  # of nsenter
TIME_LIMIT = r"[1-9][0-9]{0,3}(\.[0-9]{1,6})?"  # seconds of timeout(1), where 0 would mean no limit
MAX_TIME_LIMIT = 9999


class FixedCommand(Struct, frozen=True):
    """A command that ko-tui itself runs, as a pattern for each argument.

    ``probe``: it sends packets. ``strict``: strict mode allows it. ``in_pods``: it may run in a pod's network.
    ``only_in_pods``: it must run there.
    """

    words: tuple[str, ...]
    probe: bool = False
    strict: bool = False
    in_pods: bool = False
    only_in_pods: bool = False

    def matches(self, argv: Sequence[str]) -> bool:
        return len(argv) == len(self.words) and all(
            re.fullmatch(pattern, argument) for pattern, argument in zip(self.words, argv, strict=True)
        )


def literal(word: str) -> str:
    """Return a pattern for exactly this word, shorter than that of re.escape: its length counts in a policy's cost."""
    escaped = re.sub(r"[][\\.*+?(){}|^$]", r"\\\g<0>", word)
    return escaped.replace("'", r"\x27")  # for a raw string of CEL


def _read_fixed(words: str | list[str], **flags: bool) -> FixedCommand:
    return FixedCommand(tuple(words.split() if isinstance(words, str) else words), **flags)


_LIST_NFT_TABLES = FixedCommand((*map(literal, LIST_NFT_TABLES), "[a-z,]{3,30}"), in_pods=True)
_LIST_NAT_CHAINS = FixedCommand(
    (*map(literal, LIST_NAT_CHAINS), "ip6?tables-nft", f"{COMMON_CHAINS}|{SERVICE_CHAIN}")
)
_DROPPING = FixedCommand((*map(literal, DROPPING), f"{_SELECTOR}( {_SELECTOR}){{0,99}}"))
_FAULT_COUNTERS = FixedCommand(tuple(map(literal, FAULT_COUNTERS)))
_LIST_SOCKETS = FixedCommand(tuple(map(literal, LIST_SOCKETS)), in_pods=True)
FIXED = (
    FixedCommand(NFT_LISTING, in_pods=True),
    _LIST_NFT_TABLES,
    _LIST_NAT_CHAINS,
    *(_read_fixed(**row) for row in _ALLOWED["fixed"]),
    _DROPPING,
    _FAULT_COUNTERS,
    _LIST_SOCKETS,
    FixedCommand(
        (*map(literal, LIST_CONNTRACK), "[A-Za-z0-9_][A-Za-z0-9_.-]*", "[0-9a-f.:]+( [0-9a-f.:]+){0,7}")
    ),
)
SMALL_READS = (
    *map(_read_fixed, _ALLOWED["small_reads"]),
    *(_read_fixed(words, in_pods=True) for words in _ALLOWED["small_reads_in_pods"]),
    _DROPPING,
    _FAULT_COUNTERS,
    _LIST_NFT_TABLES,
    _LIST_NAT_CHAINS,
    _LIST_SOCKETS,
)
# Every profile admits FIXED. The following commands need a certain profile or pod.
PROBE = FixedCommand((*map(re.escape, probe.PROGRAM), *probe.ARGUMENTS), probe=True, in_pods=True)
CAPTURE = FixedCommand(
    (*map(re.escape, capture.PROGRAM), INTERFACE, "[0-9]{1,6}", "[0-9]{1,7}", "in|out|inout", capture.FILTER),
    in_pods=True,
)
PINGER = FixedCommand(("/kube-ovn/kube-ovn-pinger", "--mode=job"), probe=True)
PINGER_WITH_TARGETS = FixedCommand(
    (*PINGER.words, "--(target-ip-ports|external-address)=[A-Za-z0-9.:,-]+"), probe=True
)
PINGER_WITH_BOTH = FixedCommand((*PINGER_WITH_TARGETS.words, PINGER_WITH_TARGETS.words[-1]), probe=True)
POLICY_TEST = FixedCommand(("echo", "ko-tui", "preflight"), strict=True)
"""No profile admits this command. If it runs, the cluster does not enforce the allow lists."""


def find_fixed(argv: Sequence[str]) -> FixedCommand | None:
    """Return the fixed command that matches ``argv``, or None."""
    commands = (*FIXED, PROBE, CAPTURE, PINGER, PINGER_WITH_TARGETS, PINGER_WITH_BOTH, POLICY_TEST)
    return next((command for command in commands if command.matches(argv)), None)
