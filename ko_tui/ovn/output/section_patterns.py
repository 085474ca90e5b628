"""Patterns by which ``sections.py`` recognises the output of each tool.

Source: the manual page of each tool, and recorded output.
"""

from ko_tui.ovn.output.nat_rules import LISTED_RULE
from ko_tui.util.regex import any_of

ADDRESS = any_of(r"[\da-fA-F.:]+(?:/\d+)?")
UUID = any_of(r"[\da-f]{8}-[\da-f-]{27}")
# The last character of a prompt.
SIGN = any_of(r"[#$%>\u276f\u00bb\u279c]")
# Commands that are recognised without a prompt.
TOOL = any_of(
    r"(?:sudo +)?(?:\S*/)?(?:kubectl(?:-ko)?|k ko|oc|ko-tui|ov[ns]-\w*ctl|ovn-trace|ovsdb-"
    r"(?:client|tool)) +\S",
    r"(?:sudo +)?(?:(?:ip6?tables[\w-]*|conntrack|route)(?: -|$)|nft list )",
    r"(?:sudo +)?ip (?:-\w+ )*(?:a|addr\w*|r|route|rule|n|neigh\w*|link)\b",
)
# Any prompt before a known command, and common prompts before any. "# " also begins the packet of a trace.
PROMPT = any_of(
    rf"(?:(?=.{{0,100}}{SIGN}).{{0,100}}?(?<!-){SIGN}[~\w./ -]*?[ ]|`)?(?={TOOL})",
    rf"(?=.{{0,100}}{SIGN})[^\n=,]{{0,100}}?{SIGN} +(?="
    r"(?:docker|crictl|nerdctl|ssh|set|conntrack|nft|ip|arping|k) )",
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
)

# Lines that identify traces and flows.
MARKS = {
    "prompt": any_of(rf"{PROMPT}\S.*$"),
    "warning": any_of(r"\S+\|\d+\|ovntrace\|"),
    "packet": any_of(r" {0,3}# [^\s,=]*[,=]\S*$"),
    "trace": any_of(
        r" *(?:ingress|egress|multicast)\(dp=",
        r" *\d+\. l[rs]_(?:in|out)_\w+",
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
    "iptables": any_of(
        r"# (?:Generated|Completed|Warning: ip6?tables).*",
        r"\*(?:nat|filter|mangle|raw)",
        r"COMMIT",
        r":\S+ (?:[A-Z]+|-) \[\d+:\d+\]",
        r"(?:\[\d+:\d+\] )?-[APN] \S+.*",
        r"Chain \S+ \(.*",
        r"(?:num +)?(?:pkts +bytes +)?target +prot .*",
        rf"{LISTED_RULE}",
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
}

# The first line of an object in a tree.
TREES = {
    "devices": any_of(r"\d+: \S+: <[A-Z,_-]+> mtu .*"),
    "nft": any_of(r"table (?:ip6?|inet|arp|bridge|netdev) \S+ \{.*"),
    "records": any_of(
        rf"_uuid +: {UUID}",
        r"(?=[a-z_ ]{20}:)[a-z_]+ +:(?: .*)?",
    ),
    "cluster_status": any_of(r"(?:[\da-f]{4}\n *)?Name: \S+(?=\n *(?:Cluster|Server) ID)"),
    "nb_show": any_of(rf"(?:switch|router) {UUID} \(.*"),
    "sb_show": any_of(r"Chassis \S+(?=\n *(?:hostname|Encap|Port_Binding)\b)"),
    "ovs_show": any_of(
        rf"(?:{UUID}\n)? *(?:Manager \S+\n(?: *is_connected.*\n)?)* *Bridge \S+(?=\n"
        r"(?: *\S+: .*\n)* *(?:Port|Controller) )",
        r"Port \S+(?=\n(?: *\S+: .*\n)* *Interface )",
    ),
}
