"""The forms of the output of fixed commands. A parser skips what it does not know, so the form is checked first."""

import re
from collections.abc import Sequence

from ko_tui.backend.access.guard.tables import FAULT_COUNTERS
from ko_tui.util.regex import any_of, regex

_ADDRESS = r"[0-9a-f.:]+"
# A command -> how each line of its output begins. Empty lines are always valid.
_LINES = {
    r"ip (?:addr|link) show": r"\d+: \S+: <\S*> mtu \d+ |[ \t]",
    r"ip -[46] route show table all": rf"(?:[a-z]+ )?(?:default|{_ADDRESS}(?:/\d+)?)(?: |$)|\t",
    r"ip -[46] rule show": r"\d+:\s",
    r"ip -[46] neigh": rf"{_ADDRESS} dev \S",
    r"ip -[46] netconf": r"inet6? \S+ forwarding (?:on|off)\b",
    r"ip xfrm policy": r"src \S+ dst |\t",
    r"ss -Hlntu": r"[a-z]+ +\S+ +\d+ +\d+ +\S+:(?:\d+|\*) ",
    r"tc -s qdisc show": r"qdisc |[ \t]",
    r"ip6?tables-\w+-save .*": r"[#*:]|(?:\[\d+:\d+\] )?-A |COMMIT",
    r"ipset save": r"create |add ",
    r"ipvsadm -Sn": r"-[Aa] ",
    r"df .*": r" *Avail +Use%$| *\d+ +\d+%$",
    r"cat /proc/sys/\S+": r"-?\d+$",
    r"stat -c %s \S+": r"\d+$",
    r"ovs-ofctl (?:-\S+ )*dump-flows .*": r".*actions=|(?:NX|OFP)ST_FLOW reply",
    r"ovs-ofctl (?:-\S+ )*dump-aggregate .*": r".*\bflow_count=\d+$",
    r"ovn-appctl .* debug/status": r"(?:running|paused)$",
    r"ovn-appctl .* ovsdb-server/get-db-storage-status \w+": r"status: ",
    re.escape(" ".join(FAULT_COUNTERS)): any_of(
        r"(?:conntrack_|datapath_drop|drop_action)\w* .* total: \d+$",
        r"zone=\w+,limit=\d*,count=\d*$",
        r"[\da-f]+[.: ]|\w+@|  lookups|entries |cpu=|owner |default limit=",
    ),
}
_UNKNOWN_LINES = [(regex(command), regex(rf"(?m)\n(?!$|{line})(.*)")) for command, line in _LINES.items()]


def unknown_line(argv: Sequence[str], output: str) -> str:
    """Return the first line of an output that its command is not known to print; "" if there is none."""
    command = " ".join(argv[2:] if "nsenter" in argv[:1] else argv)
    for pattern, unknown in _UNKNOWN_LINES:
        if pattern.fullmatch(command):
            found = unknown.search(f"\n{output}")
            return found[1] if found else ""
    return ""
