"""Read the firewall rules of a kernel, and compare them with a flow.

Kube-OVN's image (1.12 to 1.16) has both variants of iptables, and no nft. iptables-nft-save lists only the tables of
iptables, so those of firewalld, for example, stay unknown unless an image adds nft.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from itertools import pairwise

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import ProgramStartError
from ko_tui.backend.commands.follow.kernel import Kernel
from ko_tui.backend.commands.follow.model import PathCapture
from ko_tui.backend.commands.follow.unchecked import nftables_not_checked, report_unchecked
from ko_tui.backend.model.facts.iptables import FILTERING_TABLES, IPTABLES_TABLES, read_iptables
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.session_state import state_since_refresh
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import in_networks
from ko_tui.util.regex import regex

_SKIPPED_NFT_TABLES = {*IPTABLES_TABLES, "kube-proxy"}
_NFT_SET = regex(r"!?[{@=]")
_USED_DNAT = regex(r"(?m)^\[[1-9]\d*:\d+\] (-A (?!OUTPUT ).* --dports? .*-j (?:DNAT|REDIRECT)\b.*)$")
_PORT_RANGE = regex(r"(\d+)[-:](\d+)$")
_ADDRESS_AND_PORT_KEYWORDS = (
    "saddr",
    "s",
    "daddr",
    "d",
    "sport",
    "dport",
    "sports",
    "dports",
)  # of iptables and nft


class PacketHeaders(Struct, frozen=True):
    """What a rule can see of some packets: their protocol, and the values of each keyword in each direction."""

    protocol: str
    directions: tuple[Mapping[str, Collection[str]], ...]
    is_refused: bool = False

    @classmethod
    def of_path(cls, path: PathCapture) -> PacketHeaders:
        """Return the requests and the replies of a path."""
        clients = path.source_addresses()
        servers = path.target_addresses()
        ports = set(map(str, path.server_ports()))
        directions = (_keywords(clients, servers, dport=ports), _keywords(servers, clients, sport=ports))
        return cls(path.packet.protocol, directions, path.refused)

    @classmethod
    def of_tunnel(cls, source: str, target: str, port: int) -> PacketHeaders:
        """Return the outer packets of a tunnel, in one direction."""
        return cls("udp", (_keywords({source}, {target}, dport={str(port)}),))

    def fits(self, rule: str, *, has_counted: bool) -> bool:
        """Return whether all addresses and ports in a rule fit one direction.

        A rule that ``has_counted`` the right number of packets may also name none, or name sets of them.
        """
        protocols = {"tcp", "udp", "icmp"}.intersection(rule.partition("reject with")[0].split())
        if protocols - {self.protocol} or (self.is_refused and "reject" not in rule.lower()):
            return False
        conditions = _conditions(rule)
        if has_counted:
            conditions = [(keyword, value) for keyword, value in conditions if not _NFT_SET.match(value)]
        elif not conditions:
            return False
        return any(_all_fit(conditions, direction) for direction in self.directions)


def read_rules(cluster: Cluster, kernel: Kernel, families: Iterable[int]) -> str:
    """Return the rules that may drop packets, as iptables-save and nft print them."""
    rules = [_read_iptables(cluster, kernel, family, FILTERING_TABLES) for family in families]
    return "".join([*rules, _read_nftables(cluster, kernel)])


def read_nat_rules(cluster: Cluster, kernel: Kernel, family: int) -> str:
    """Return the nat table of a node, as iptables-save prints it. It may be large."""
    return _read_iptables(cluster, kernel, family, ("nat",))


def find_dnat_rule(rules: str, headers: PacketHeaders) -> str:
    """Return a DNAT or REDIRECT rule that names the port of incoming packets and has been used; "" if none does."""
    return next((rule for rule in _USED_DNAT.findall(rules) if headers.fits(rule, has_counted=False)), "")


def check_nft_is_missing(cluster: Cluster, kernel: Kernel) -> Finding | None:
    """Return that the nftables rules of a kernel were not checked, if :func:`read_rules` found no nft."""
    if not _lacks_nft(cluster, kernel):
        return None
    command = shlex.join(in_netns(kernel.netns, "nft", "list", "ruleset"))
    return nftables_not_checked(kernel.name, kernel.node, command)


def _read_iptables(cluster: Cluster, kernel: Kernel, family: int, tables: Sequence[str]) -> str:
    try:
        return read_iptables(
            partial(kernel.as_root(cluster).run, cluster), family, () if kernel.netns else tables
        )
    except KoError as error:
        report_unchecked(kernel.failure(error))
        return ""


def _read_nftables(cluster: Cluster, kernel: Kernel) -> str:
    if _lacks_nft(cluster, kernel):
        return ""
    try:
        root = kernel.as_root(cluster)
        if kernel.netns:
            return root.run(cluster, "nft", "list", "ruleset").stdout
        tables = [
            line.split()[1:3] for line in root.run(cluster, "nft", "list", "tables").stdout.splitlines()
        ]
        own_tables = (table for table in tables if _SKIPPED_NFT_TABLES.isdisjoint(table))
        return "".join(root.run(cluster, "nft", "list", "table", *table).stdout for table in own_tables)
    except ProgramStartError:
        state_since_refresh(cluster, _NodesWithoutNft).add(kernel.node)
    except KoError as error:
        report_unchecked(kernel.failure(error))
    return ""


class _NodesWithoutNft(set[str]):
    """The nodes on which nft could not be started."""


def _lacks_nft(cluster: Cluster, kernel: Kernel) -> bool:
    return kernel.node in state_since_refresh(cluster, _NodesWithoutNft)


def _keywords(
    sources: Collection[str], targets: Collection[str], **ports: Collection[str]
) -> dict[str, Collection[str]]:
    return {"saddr": sources, "s": sources, "daddr": targets, "d": targets, **ports}


def _conditions(rule: str) -> list[tuple[str, str]]:
    """Return the addresses and ports of a rule, such as ``("dport", "80")``. A negated value starts with "!"."""
    words = ["", *rule.split()]
    return [
        (keyword.lstrip("-").replace("ports", "port"), f"!{value}" if before == "!" else value)
        for (before, keyword), value in zip(pairwise(words), words[2:], strict=False)
        if keyword.lstrip("-") in _ADDRESS_AND_PORT_KEYWORDS
    ]


def _all_fit(conditions: Iterable[tuple[str, str]], packet: Mapping[str, Collection[str]]) -> bool:
    return all(
        any(_fits(actual, value) for actual in packet[keyword])
        if keyword in packet
        else value.startswith("!")
        for keyword, value in conditions
    )


def _fits(actual: str, value: str) -> bool:
    """Return whether an address or a port fits a condition, such as ``!10.0.0.0/8`` or ``80,6000:6100``."""
    if value.startswith("!"):
        return value != "!=" and not _fits(actual, value[1:])
    if not actual.isdecimal():
        return actual == value or in_networks(actual, value)
    ranges = (match.groups() for match in map(_PORT_RANGE.match, value.split(",")) if match)
    return actual in value.split(",") or any(int(low) <= int(actual) <= int(high) for low, high in ranges)
