"""What each tool may be asked read-only. The lists are in ``allowed.toml``."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from ko_tui.util.data_files import load_toml

Patterns = dict[str, str | None]
"""Option -> pattern of its value; None when it takes none."""
_ALLOWED = load_toml(Path(__file__).with_name("allowed.toml"))


def _words(table: str) -> dict[str, frozenset[str]]:
    return {name: frozenset(text.split()) for name, text in _ALLOWED[table].items()}


def _options(name: str) -> Patterns:
    rows = dict(_ALLOWED["options"][name])
    others = {key: value for other in rows.pop("like", "").split() for key, value in _options(other).items()}
    return others | {option: value or None for names, value in rows.items() for option in names.split()}


NAME, BRIDGE, DATAPATH, INTERFACE, OVSDB_SERVER, OVSDB_FILE = (
    str(_ALLOWED["operands"][name])
    for name in ("name", "bridge", "datapath", "interface", "ovsdb_server", "ovsdb_file")
)
COMMANDS = _words("commands")
STRICT = _words("strict")
OPTIONS = {name: _options(name) for name in _ALLOWED["options"]}
CTL = {
    tool: {name: frozenset(options.split()) for options, names in rows.items() for name in names.split()}
    for tool, rows in _ALLOWED["ctl"].items()
}
"""ovn-nbctl and its kind -> command -> the options that it takes, beyond the tool's own."""
ABOUT_TOOLS = frozenset({*CTL, "ovs-ofctl", "ovs-dpctl", "ovs-appctl", "ovn-appctl"})
DAEMONS: dict[str, str] = _ALLOWED["sockets"]
APPCTL_FLAGS = {f"dpctl/{command}": OPTIONS["dpctl-flags"] for command in COMMANDS["ovs-dpctl"]}
APPCTL = {daemon: own | COMMANDS["every-daemon"] for daemon, own in _words("appctl").items()}
APPCTL["ovs-vswitchd"] |= frozenset(APPCTL_FLAGS)
APPCTL_FLAGS |= {command: flags for command, flags in OPTIONS.items() if "/" in command}

# The flows of br-int that drop packets, or that set the verdict "drop" for a later table: those of port security, and
# since OVN 23.06 of ACLs. On a large node all flows are 25 MB, these a few kB. No other command needs a shell.
# The last word selects flows, a part of it for each ovs-ofctl. Four run at a time: most of the time is their start, and
# each pipe keeps what one prints behind what the next one prints. For a flow that has counted nothing only the part is
# printed that selects it. One "complete" is missing when an ovs-ofctl failed. Behind the flows are counters of tables,
# of the datapath and of its ports.
_LOGGED = "controller.userdata=00.00.00.07.00.00.00.00.0[12][^ ]*"  # an ACL that logs: verdict 1, drop, or 2, reject
_SAMPLED = "sample.[^)]*.$"  # in place of a drop, while OVN's drop sampling is on
# ovn-controller sends another packet instead: an ARP or ND request (00, 09), an ICMP error (0a, 0e, 14), a TCP reset
# (0b), or what suits a rejected packet (16). These are the opcodes of include/ovn/actions.h.
_REPLACED = "(load:0->NXM_NX_XXREG0[^,]*,)?controller.userdata=00.00.00.(0[09abe]|14|16)[^ ]*"
DROP_ACTIONS = (
    f"(drop|{_SAMPLED}|load:0x1->(NXM_NX_REG10.12.|OXM_OF_PKT_REG4.(49|50).)|{_LOGGED}|{_REPLACED}"
    f"|ct.commit,[^ ]*load:0x1->NXM_NX_CT_(MARK|LABEL).0...(,{_LOGGED}|,{_SAMPLED}|,{_REPLACED})?$"  # blocked too
    f"|(load:0->OXM_OF_PKT_REG4[^,]*,?)+({_SAMPLED})?$)"  # default_acl_drop: no verdict, and no further table
)
DROPPING = (
    "sh", "-c",
    "export LC_ALL=C; "
    "d() { n=0; for flows in $2; do n=$((n + 1)); [ $((n % 4)) != $1 ] "
    "|| ovs-ofctl --timeout=60 --no-names dump-flows br-int $flows || return; done; echo complete $1; }; "
    '{ d 0 "$1" | { d 1 "$1"; cat; } | { d 2 "$1"; cat; } | { d 3 "$1"; cat; }; } '
    f'| grep -E "^complete|actions={DROP_ACTIONS}" '
    '| sed -E "s/^ cookie=0x0,.* n_packets=0,.*/cookie=0\\/-1/; '
    's/^.*, n_packets=0,.*[ ,]((reg0|ct_mark)=0x[0-9a-f]+.0x[0-9a-f]+),.*/\\1/; '
    's/^.* (table=[0-9]+), n_packets=0,.*/\\1/" | sort -u; ovs-ofctl --timeout=60 dump-tables br-int; '
    "{ ovs-appctl --timeout=30 coverage/show; ovs-appctl --timeout=30 dpctl/show -s; } "
    '| grep -E "^(datapath_drop|drop_action|conntrack_full)|^(netdev|system)@|^  (port|lookups)|dropped:[1-9]"',
    "drops",
)  # fmt: skip
COMPLETE = frozenset(f"complete {number}" for number in range(4))
ALL_FLOWS = "cookie=0/0"
OWN_FLOWS = "cookie=0/-1"  # that ovn-controller makes by itself
_SELECTOR = rf"({ALL_FLOWS}|{OWN_FLOWS}|table=\d{{1,3}}|(reg0|ct_mark)=0x[0-9a-f]{{1,8}}/0x[0-9a-f]{{1,8}})"


class Fixed(Struct, frozen=True):
    """One command, a pattern per word. ``probe``: it sends packets. ``strict``: it is allowed in strict mode too.

    ``in_pods``: also behind ``nsenter`` into a pod's network.
    """

    words: tuple[str, ...]
    probe: bool = False
    strict: bool = False
    in_pods: bool = False

    def matches(self, argv: Sequence[str]) -> bool:
        return len(argv) == len(self.words) and all(
            re.fullmatch(pattern, word) for pattern, word in zip(self.words, argv, strict=True)
        )


def _fixed(words: str | list[str], **where: bool) -> Fixed:
    return Fixed(tuple(words.split() if isinstance(words, str) else words), **where)


FIXED = (
    *(_fixed(**row) for row in _ALLOWED["fixed"]),
    Fixed((*map(re.escape, DROPPING), f"{_SELECTOR}( {_SELECTOR}){{0,99}}")),
)
PINGER = "/kube-ovn/kube-ovn-pinger"
PINGER_OPTIONS: list[str] = _ALLOWED["pinger"]


def find_fixed(argv: Sequence[str]) -> Fixed | None:
    """Return the entry that matches ``argv``, or None."""
    if argv and argv[0] == PINGER:
        known = all(any(re.fullmatch(p, word) for p in PINGER_OPTIONS) for word in argv[1:])
        return Fixed((PINGER,), probe=True) if known and "--mode=job" in argv else None
    return next((entry for entry in FIXED if entry.matches(argv)), None)
