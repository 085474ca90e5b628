"""Patterns by which ``sections.py`` recognises the output of each tool.

Source: the manual page of each tool, and recorded output.
"""

from ko_tui.ovn.output.kubectl import AGE
from ko_tui.util.regex import any_of

ADDRESS = any_of(r"[\da-fA-F.:]+(?:/\d+)?")
NETWORK = any_of(r"!?(?:anywhere|[\da-f]*[.:][\da-f.:]+(?:/\d+)?)")
UUID = any_of(r"[\da-f]{8}-[\da-f-]{27}")
# The last character of a prompt.
SIGN = any_of(r"[#$%>\u276f\u00bb\u279c\u25b6]")
# Commands that are recognised without a prompt.
TOOL = any_of(
    r"(?:sudo +)?(?:\S*/)?(?:kubectl(?:-ko)?|k ko|oc|ko-tui|ov[ns]-\w*ctl|ovn-trace|ovsdb-"
    r"(?:client|tool)) +\S",
    r"(?:sudo +)?(?:(?:ip6?tables[\w-]*|conntrack|route)(?: -|$)|nft list )",
    r"(?:sudo +)?ip (?:-\w+ )*(?:a|addr\w*|r|route|rule|n|neigh\w*|l|link)\b",
)
# Any prompt before a known command, and common prompts before any. "# " also begins the packet of a trace.
PROMPT = any_of(
    rf"(?:(?=.{{0,100}}{SIGN}).{{0,100}}?(?<!-){SIGN}[~\w./ -]*?[ ]|`)?(?={TOOL})",
    rf"(?=.{{0,100}}{SIGN})[^\n=,]{{0,100}}?{SIGN} +(?="
    r"(?:docker|crictl|nerdctl|ssh|set|conntrack|nft|ip|arping|k|ping|tcpdump|curl|helm) )",
    r"\++ (?=[\w./])",
    r"\$ +",
    r"(?:\([\w.-]+\) ?)?(?:\[[^\]\n]+\]|[\w.-]+@[^\s#$%]+(?: [~/][^\s#$%]*)?|\w*sh-[\d.]+|"
    r"(?:[\w.-]+:)?[~/][\w./~-]*) ?[#$%] +",
)
# A table lookup of ofproto/trace.
LOOKUP = any_of(r" *\d+\. [^(:\n]*, priority \d+(?:, cookie 0x[\da-f]+)?$")
# Lines that are not output: code fences, comments, gaps, errors of curl, bare prompts, HTML tags and headings.
NOISE = any_of(
    r"```.*",
    r"~~~.*",
    r"command terminated with exit code \d+",
    r"`|----[ -]+",
    r"#.*",
    r"[-=.\u2026\u00b7]+",
    r"curl: .*",
    r"\^C",
    r"\S*[#$]",
    r"\[.*\][#$]",
    r"</?\w+>",
    r"\w+_FLOW reply .*",
    r"Start OVS Tracing",
)
# A paragraph that a person wrote below an output.
WORDS_BELOW = any_of(r"(?!Bridge |Chassis |Port |Manager )[A-Z][^:\n]*:?(?:\n\S.*)*")
# The start of a second output of the same kind.
ANOTHER = any_of(
    rf" *{UUID}\n",
    r" *[\da-f]{4}\n",
    r" *Name: ",
    r" *(?:NAME(?:SPACE)? |Events:|PING |apiVersion: )",
)

# Lines that identify traces and flows.
MARKS = {
    "prompt": any_of(rf"{PROMPT}\S.*$"),
    "warning": any_of(r"\S+\|\d+\|ovntrace\|"),
    "packet": any_of(r" {0,3}# [^\s,=]*[,=]\S*$"),
    "trace": any_of(
        r" *(?:ingress|egress|multicast)\(dp=",
        r" *\d+\. l[rs]_(?:in|out)_\w+",
        r" *l[rs]_(?:in|out)_\w+ \(\S+\.c:\d+\): ",  # without its number
    ),
    "ofproto": any_of(
        r"Flow: ",
        r'bridge\("',
        r"Final flow: ",
        r"Megaflow: ",
        r"Datapath actions: ",
        r"recirc\(0x",
        rf"{LOOKUP}",
    ),
    "flows": any_of(
        r" *(?:uuid=0x[0-9a-f]+, )?table=\d+ *\(",
        r"Datapath: .*Pipeline: ",
    ),
    "openflow": any_of(r" {0,2}cookie=0x[0-9a-f]+, .*actions="),
}

# Every line of a list, without its indent. The heading is often missing, since people use grep.
LISTS = {
    "connections": any_of(
        r"\w+,orig=\(src=.*",
        r"(?:\[[A-Z]+\] +)?(?:ipv[46] +\d+ +)?\w+ +\d+ (?:\d+ )?(?:[A-Z_]+\d? )?src=\S+ dst=.*",
        r"conntrack v.*",
    ),
    "conntrack_statistics": any_of(
        r"cpu=\d+\s+(?:searched|found)=\d.*",
        r"entries +(?:searched|clashres) .*",
        r"(?:[\da-f]{8} +){15,}[\da-f]{8} *",
    ),
    "coverage": any_of(
        r"Event coverage, avg rate .*",
        r"\w+ +[\d.]+/sec +[\d.]+/sec .*",
        r"\d+ events never hit",
    ),
    "iptables": any_of(
        r"# (?:Generated|Completed|Warning: ip6?tables).*",
        r"\*(?:nat|filter|mangle|raw)",
        r"COMMIT",
        r":\S+ (?:[A-Z]+|-) \[\d+:\d+\]",
        r"(?:\[\d+:\d+\] )?-[APN] \S+.*",
        r"Chain \S+ \(.*",
        r"(?:num +)?(?:pkts +bytes +)?target +prot .*",
        rf"(?:\d+[KMG]? +){{0,3}}[A-Z][\w-]+ +\w+ +(?:-- +)?(?:\S+ +\S+ +)??{NETWORK} +{NETWORK}(?: .*)?",
    ),
    "neighbours": any_of(rf"{ADDRESS} dev \S+ +(?:lladdr \S+ )?(?:\w+ +)*[A-Z]{{4,}} *"),
    "host_routes": any_of(
        rf"(?:(?:local|broadcast|multicast|anycast) )?(?:default|{ADDRESS}) (?:via|dev|proto|nhid) .*",
        r"nexthop via .*",
        rf"(?:unreachable|blackhole|prohibit) (?:default|{ADDRESS}).*",
        r"Kernel IP routing table",
        r"Destination +Gateway +Genmask .*",
        r"\S++ ++\S++ ++[\d.]{7,} +[U!][A-Z]* +[\d-].*",
    ),
    "host_rules": any_of(r"\d+:\s+(?:not )?from \S+ .*"),
    "datapath": any_of(r"(?:ufid:|\w+\().*, packets:\d+, .*actions:.*"),
    "policies": any_of(
        r"Routing Policies",
        r"\d{1,5} +[^=\n]+==.* (?:allow|drop|reroute|jump)(?: +[\da-fA-F][\da-fA-F.:, ]*)?(?: +"
        r"(?:pkt_mark|chain|jump_chain|bfd).*)?",
    ),
    "routes": any_of(
        r"IPv[46] Routes",
        r"Route Table .*:",
        rf"{ADDRESS} +[\da-z.:-]+ (?:dst|src)-ip\b.*",
    ),
    "nat": any_of(
        r"TYPE +(?:GATEWAY_PORT +)?(?:MATCH +)?EXTERNAL_IP.*",
        r"(?:dnat_and_snat|dnat|snat) +(?!(?:ip6? )?to )\w.*[\da-f][.:][\d:].*",
    ),
    "load_balancers": any_of(
        r"UUID +LB +PROTO +VIP.*",
        rf"{UUID} +\S.*[\d\]]:\d+\b.*",
        r"(?:(?:tcp|udp|sctp) +)?[\da-f.:\[]+[\d\]]:\d+ +\S+[\d\]]:\d+(?:, *\S+)*",
        r"(?:tcp|udp|sctp) +\S+[\d\]]:\d+",
    ),
    "qos": any_of(r"(?:from|to)-lport +\d+ \(.*\) (?:dscp|mark|rate|burst)=.*"),
    "acls": any_of(r"(?:from|to)-lport +\d+ \(.*"),
    "groups": any_of(
        r"\w+_GROUP\w* reply .*",
        r"group_id=\d+,type=\w+.*",
        r"type=\w+,.*\bbucket=.*: \d+",
    ),
    # The following patterns also take the further lines of a row or table.
    "events": any_of(
        r"Events:",
        r"Type +Reason +Age .*(?:\n *----[ -]*)?",
        r"(?:NAMESPACE +)?LAST SEEN +TYPE .*",
        rf"[` ]*+(?:(?:[\w-]++ ++)?{AGE} ++)?(?:Normal|Warning) ++[A-Z]\w++ ++(?:{AGE} |[\w.]+/).*"
        r'(?:\n *(?:[",:]|[a-z][\w-]*: ).*)*',
    ),
    "table": any_of(
        r"(?:NAMESPACE +)?NAME +[A-Z][A-Z\d ()_/.-]+"
        r"(?:\n *(?!(?:dnat|snat|dnat_and_snat) )[a-z\d][\w./-]*+(?:  +[^\s:].*| .* (?:\d+[smhdy])+$))*",
        r"(?:[a-z\d][\w./-]*+ ++){1,2}\d+/\d+ +[A-Z]\S+ +\d.*",
        r"(?:[a-z][\w./-]*+ ++){1,2}(?:\d+/\d+|\d+ +\d+ +\d+) +\d+ +\d+ +(?:\S+ +)?\d+[smhdy]\w*(?: .*)?",
        r"[a-z\d][\w.-]*+ ++(?:Not)?Ready\S* +\S+ +\S+ +v\d.*",
        r"[a-z\d][\w.-]*+ ++[\d.]{7,15} ++(?:\S++ ++)?(?:\w\w:){5}\w\w +\S+ +\S+",
    ),
    "packets": any_of(
        r"(?:tcpdump: )?listening on \S+ link-type .*",
        r"tcpdump: (?:verbose output|data link type|WARNING).*(?:\n\(Promiscuous.*)?",
        r"(?:\^C)?\d+ packets? (?:captured|received by filter|dropped by \w+)",
        r"(?:\^C)?(?:[\d:.-]++ ++){0,2}(?:(?:\S++ ++)?(?:In|Out|[PBM]) ++(?:ifindex \d+ )?)?"
        r"(?:IP6? (?:\((?:tos|flowlabel|hlim|class) |\S+ > )|ARP, |ethertype "
        r"|[\da-f:]{17} (?:\(oui \w+\) )?(?:> |ethertype )|[\d.]{7,} > [\d.]+: )"
        r".*(?>(?:\n {4,}\S.*)*)",
    ),
    "ping": any_of(
        r"PING \S+ ?\(.*",
        r"(?:\[[\d.]+\] )?(?:\d+ bytes from|From|no answer yet for) .*seq=\d.*",
        r"(?:\^C)?--- \S+ ping statistics ---",
        r"\d+ packets transmitted, .*",
        r"(?:rtt|round-trip) min/.*|pipe \d+",
        r"ping: (?:sendmsg|sendto|connect|local error): .*(?:nreachable|too long|permitted).*",
    ),
    "manifests": any_of(
        r"`*(?:(?:kind|addressType): \w+\n *)?(?:apiVersion: \S+|kind: \w+(?=\n *metadata:))"
        r"(?>(?:\n+(?:[ #].*|- .*|-{3,}|(?:apiVersion|kind|metadata|spec|status|items|data"
        r"|subsets|addressType|endpoints|ports|rules|subjects|roleRef|webhooks|type):.*))*)",
    ),
}

# The first line of an object in a tree.
TREES = {
    "datapaths": any_of(r"(?:system|netdev)@\S+:(?=\n\s*(?:lookups|port \d+):)"),
    "devices": any_of(r"\d+: \S+: <[A-Z,_-]+> mtu .*", r"\S+: flags=\d+<[A-Z,_]+> +mtu .*"),
    "nft": any_of(r"table (?:ip6?|inet|arp|bridge|netdev) \S+ \{.*"),
    "records": any_of(
        rf"_uuid +: {UUID}",
        r"(?=[a-z_ ]{20}:)[a-z_]+ +:(?: .*)?",
    ),
    "cluster_status": any_of(r"(?:[\da-f]{4}\n *)?Name: \S+(?=\n *(?:Cluster|Server) ID)"),
    "nb_show": any_of(
        rf"(?:switch|router) {UUID} \(.*",
        r"port \S+(?=\n(?: *(?:type|tag|parent): .*\n){0,3} *(?:addresses: \[|router-port: ))",
    ),
    "sb_show": any_of(r"Chassis \S+(?=\n *(?:hostname|Encap|Port_Binding)\b)"),
    "ovs_show": any_of(
        rf"(?:{UUID}\n)? *(?:Manager \S+\n(?: *is_connected.*\n)?)* *Bridge \S+(?=\n"
        r"(?: *(?:\S+: .*|[.\u2026\u00b7]+)\n)* *(?:Port|Controller) )",
        r"Port \S+(?=\n(?: *\S+: .*\n)* *Interface )",
    ),
}
