"""The flows of the datapath, as ``dpctl/dump-flows`` prints them.

A datapath flow is created from OpenFlow when a packet first needs it, so it shows real traffic of the last seconds.
"""

from collections.abc import Iterator

from msgspec import Struct

from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.util.regex import regex

_FLOW = regex(
    r"^(?:ufid:[0-9a-f-]{36}, ?)?(?P<match>\S.*?), packets:(?P<packets>\d+), bytes:(?P<bytes>\d+), "
    r"used:(?P<used>never|[\d.]+s)(?:, (?!actions:)[a-z_-]+:[^ ]*)*, actions:(?P<actions>.*?)"
    r"(?:, dp-extra-info:.*)?$"
)
# A word without brackets is a port (a number, or a name such as 4d2a8dad4081_h), except for these actions.
NO_PORT = regex(r".*[(=<]|(?:drop|ct_clear|ct|pop_vlan|pop_eth|pop_nsh)$")
_HOLD_ACTIONS = frozenset({"clone", "check_pkt_len", "gt", "le"})
_ALWAYS = regex(r"^sample\(sample=100(?:\.0+)?%,actions\((?P<actions>.*)\)\)$")
_MONITORS = ("flow_sample(", "sFlow(", "ipfix(")  # copies for a collector (ovs-actions(7), sample)
DEEPEST = 20  # actions within actions


class DatapathFlow(Struct, frozen=True):
    """One flow. ``used`` is seconds since the last packet, None for never.

    ``known`` is False for a line that could not be parsed: then only ``raw`` is set.
    """

    raw: str
    match: str = ""
    actions: str = ""
    packets: int = 0
    bytes: int = 0
    used: float | None = None
    known: bool = True

    @property
    def drops(self) -> bool:
        """Return whether its packets are dropped. Some datapaths print that as an empty list of actions."""
        return self.actions in ("drop", "")


def parse_flow(line: str) -> DatapathFlow:
    """Parse one line; never raises."""
    fields = _FLOW.match(line.strip())
    if fields is None:
        return DatapathFlow(line, known=False)
    return DatapathFlow(
        raw=line,
        match=fields["match"],
        actions=fields["actions"],
        packets=int(fields["packets"]),
        bytes=int(fields["bytes"]),
        used=None if fields["used"] == "never" else float(fields["used"][:-1]),
    )


def parse_dump(text: str) -> Iterator[DatapathFlow]:
    """Yield every flow of a dump; skip lines between them (``flow-dump from the main thread:``)."""
    for line in text.splitlines():
        if ", actions:" in line:
            yield parse_flow(line)


def carried_out(actions: str, depth: int = 0) -> Iterator[str]:
    """Yield actions in order, those within ``clone`` and ``check_pkt_len`` too.

    Those of a ``sample`` count only when it takes every packet: that is how a rate limit for the controller is written.
    """
    for word in split_actions(actions):
        name, bracket, rest = word.partition("(")
        if bracket and name in _HOLD_ACTIONS and depth < DEEPEST:
            yield from carried_out(rest.removesuffix(")"), depth + 1)
        elif (always := _ALWAYS.match(word)) and "controller(" in word and depth < DEEPEST:
            yield from carried_out(always["actions"], depth + 1)
        elif not any(monitor in word for monitor in _MONITORS):
            yield word


def output_ports(actions: str) -> list[str]:
    """Return the ports that datapath actions send to, each once, in order."""
    return list(dict.fromkeys(word for word in carried_out(actions) if not NO_PORT.match(word)))
