"""The network stack of a node or pod. Each part is read when it is first needed."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import ip_address
from typing import Self

from msgspec import Struct

from ko_tui.backend.access.cluster.node_containers import has_root_container
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.guard.tables import COMMON_CHAINS, LIST_NFT_TABLES, SERVICE_CHAIN
from ko_tui.backend.model.facts.iptables import (
    FILTERING_TABLES,
    IPTABLES_TABLES,
    NO_NFTABLES,
    family_name,
    legacy_rules,
    list_iptables,
    list_nat_chains,
    may_have_legacy,
    parse_nat_chains,
    read_iptables,
)
from ko_tui.backend.model.facts.nftables import KUBE_PROXY, NoNftTableError, nft_listing
from ko_tui.backend.model.facts.nodes import TIMEOUT
from ko_tui.backend.model.facts.pods import netns_output
from ko_tui.backend.model.facts.routes import KernelRoute, Link, in_netns, parse_links, route_to
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError, read_if_available, read_or
from ko_tui.ovn.linux import listings
from ko_tui.ovn.linux.ipsets import IpSet, parse_ipsets
from ko_tui.ovn.linux.netfilter import Table, parse_tables
from ko_tui.ovn.linux.netlink import ListedTable, parse_dormant_tables, parse_nft_tables
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import Route, best_route, find_route, parse_routes
from ko_tui.ovn.linux.rules import NOT_UNDERSTOOD, BaseChain, Rule
from ko_tui.texts.i18n import tr
from ko_tui.util.last_parsed import LastParsed

NO_FORWARDING = "kernel.no_forwarding"  # the key of that fault in all commands
KUBE_OVN = "kube-ovn"  # its table of nftables
IGNORE_PINGS = {4: "net.ipv4.icmp_echo_ignore_all", 6: "net.ipv6.icmp.echo_ignore_all"}
_IPVS_DEVICE = "kube-ipvs0"  # without it, ipvsadm would only load its kernel module
_WITHOUT_NAT = (*FILTERING_TABLES, "security")
_NO_XFRM = "Cannot open netlink socket"
_VRF_RULE = "lookup [l3mdev-table]"
_PARSE_ROUTES = {family: partial(parse_routes, family=family) for family in (4, 6)}
_PARSE_NAT = {family: partial(parse_nat_chains, family=family) for family in (4, 6)}
_OUTPUTS = LastParsed(max_sources=128)


class Stack(Struct, frozen=True):
    """One IP family of the network namespace ``netns``, or of the node itself. All methods raise UnreadError."""

    model: Model
    node: str
    netns: str
    family: int

    @property
    def is_selective(self) -> bool:
        """Whether only the needed rules of iptables are read. A pod has few, so one command reads them all."""
        return not self.netns and self.model.cluster.runner.reads_selectively and self.has_root

    @property
    def has_root(self) -> bool:
        """False if no container can read the node as root. Its legacy iptables, xfrm and pods are then unread."""
        return read_or(True, lambda: has_root_container(self.model.cluster.app_pods, self.node))

    def links(self) -> Sequence[Link]:
        """Return the devices with their addresses."""
        return self._read(parse_links, "ip", "addr", "show")

    def routes(self) -> Sequence[Route]:
        """Return the routes of all tables."""
        return self._read(
            _PARSE_ROUTES[self.family], "ip", f"-{self.family}", "route", "show", "table", "all"
        )

    def route(self, packet: KernelPacket) -> Route:
        """Return the route that the rules and tables select for a packet."""
        rules = self.routing_rules()
        if _VRF_RULE in rules and any(
            link.name == packet.in_interface and link.master for link in self.links()
        ):
            return Route("unknown", rule=_VRF_RULE)
        try:
            return find_route(rules, self.routes(), packet)
        except ValueError:
            raise self._unknown_format("ip") from None

    def route_now(self, target: str, source: str = "", udp_port: int = 0) -> KernelRoute:
        """Return the kernel's own lookup, which has the MTU that it has learned. Raises ClusterError."""
        cluster = self.model.cluster
        container = cluster.node_container(self.node, in_netns(self.netns, "ip"))
        return route_to(cluster, container, target, source=source, udp_port=udp_port, netns=self.netns)

    def is_local(self, address: str) -> bool:
        """Return whether packets for an address stay in this stack."""
        return self.address_type(address) == "local"

    def address_type(self, address: str) -> str:
        """Return ``local``, ``broadcast``, ``anycast``, ``multicast`` or ``unicast``."""
        if route := best_route(self.routes(), "local", address):
            return route.type
        return "multicast" if address and ip_address(address).is_multicast else "unicast"

    def has_ports(self, device: str) -> bool:
        """Return whether a device is the master of others, as a bridge of Linux is."""
        return bool(device) and any(link.master == device for link in self.links())

    def neighbour(self, address: str, device: str) -> listings.Neighbour:
        """Return the ARP or NDP entry of an address."""
        return listings.find_neighbour(self._neighbours(), address, device)

    def device_settings(self) -> Mapping[str, Mapping[str, str]]:
        """Return ``forwarding`` and ``rp_filter`` of each device, and of ``all``."""
        return self._read(listings.parse_netconf, "ip", f"-{self.family}", "netconf")

    def forwards(self, device: str = "all") -> bool:
        """Return whether packets that arrive on a device are forwarded."""
        return self.device_settings().get(self._forwarding_scope(device), {}).get("forwarding") != "off"

    def forwarding_setting(self, device: str = "all") -> str:
        """Return the setting behind :meth:`forwards`, as sysctl(8) names it."""
        return f"net.ipv{self.family}.conf.{self._forwarding_scope(device).replace('.', '/')}.forwarding"

    def _forwarding_scope(self, device: str) -> str:
        """Only IPv4 decides by device."""
        return device if self.family == 4 and device in self.device_settings() else "all"

    def ignores_pings(self) -> bool:
        """Return whether echo requests get no reply."""
        return bool(self._read(int, "cat", f"/proc/sys/{IGNORE_PINGS[self.family].replace('.', '/')}"))

    def is_enabled(self, setting: str) -> bool:
        """Return a setting below /proc/sys/net that is off by default."""
        return bool(read_if_available(0, self._read, int, "cat", f"/proc/sys/net/{setting}"))

    def is_enabled_on(self, device: str, setting: str) -> bool:
        """Return whether a setting of IPv4 is on for a device, or for all."""
        return any(self.is_enabled(f"ipv4/conf/{name}/{setting}") for name in ("all", device))

    def default_ttl(self) -> int:
        """Return the TTL with which IPv4 packets start."""
        return self._read(int, "cat", "/proc/sys/net/ipv4/ip_default_ttl")

    def xfrm_policies(self) -> str:
        """Return the IPsec policies, as ip-xfrm(8) prints them."""
        try:
            return self.run("ip", "xfrm", "policy").stdout
        except UnreadError as error:
            if _NO_XFRM in error.reason:
                return ""
            raise

    def tables(self, name: str) -> Sequence[Table]:
        """Return the table of each variant of iptables with this name. On a node, nat may omit Services' chains."""
        if name == "nat" or not self.is_selective:
            return self._common_chains() or self.whole_tables(name)
        if name == "security" and not self._may_have_table(name):  # it is rare, so its own exec costs less
            return ()
        return self._parse(parse_tables, list_iptables(self.run, self.family, name), ("iptables", name))

    def whole_tables(self, name: str) -> Sequence[Table]:
        """Return :meth:`tables` with all chains."""
        names = () if self.netns else (name,)
        text = read_iptables(self.run, self.family, names, is_root=self.has_root)
        tables = self._parse(parse_tables, text, ("iptables-save", *names))
        return [table for table in tables if table.name == name]

    def ipsets(self) -> Mapping[str, IpSet]:
        """Return the sets that iptables rules can refer to."""
        return self._read(parse_ipsets, "ipset", "save")

    def base_chains(self, *, has_nat: bool = True) -> Iterator[BaseChain]:
        """Yield the chains for IP packets. Without ``has_nat``, the large tables of kube-proxy are not read."""
        names = IPTABLES_TABLES if has_nat else _WITHOUT_NAT
        for name in names:
            yield from self._chains_of_table(name)
        yield from self.chains_of_family("inet")
        for family, name, _ in self._listed_tables():
            if family == self._nft_family and name not in IPTABLES_TABLES and (has_nat or name != KUBE_PROXY):
                yield from self.nft_table(f"{family} {name}").base_chains()

    def chains_of_family(self, family: str) -> Iterator[BaseChain]:
        """Yield the base chains in a family of nftables that iptables does not use."""
        for table in self._listed_tables():
            if table.family == family:
                yield from self.nft_table(f"{family} {table.name}").base_chains()

    def firewall_nft_tables(self) -> Iterator[NftTable]:
        """Yield the tables of nftables in all families, except those of iptables and of kube-proxy."""
        for family, name, needs_nft in self._listed_tables():
            is_of_iptables = family in ("ip", "ip6") and name in IPTABLES_TABLES and not needs_nft
            if not is_of_iptables and name != KUBE_PROXY:
                yield self.nft_table(f"{family} {name}")

    def kube_ovn_table(self) -> NftTable | None:
        """Return the table that kube-ovn-cni 1.17 can use in place of iptables; None if there is none."""
        if self.has_root and all(
            table[:2] != (self._nft_family, KUBE_OVN) for table in self._listed_tables()
        ):
            return None
        try:
            return self.nft_table(f"{self._nft_family} {KUBE_OVN}")
        except UnreadError as error:
            if isinstance(error.cause, NoNftTableError):  # only root can list the tables first
                return None
            raise

    def nft_table(self, table: str) -> NftTable:
        """Return the table ``FAMILY NAME`` of nftables."""
        return self._parse(NftTable, nft_listing(self.model, self.node, self.netns, table), ("nft", table))

    def virtual_servers(self) -> Mapping[tuple[str, str], Sequence[str]]:
        """Return the endpoints that kube-proxy has given IPVS, by protocol and ``ADDRESS:PORT``."""
        if all(link.name != _IPVS_DEVICE for link in self.links()):
            return {}
        return self._read(listings.parse_virtual_servers, "ipvsadm", "-Sn")

    def listeners(self) -> Sequence[listings.Listener]:
        """Return the listening TCP and UDP sockets."""
        return self._read(listings.parse_listeners, "ss", "-Hlntu")

    def qdiscs(self) -> Sequence[str]:
        """Return the line of tc(8) for each queueing discipline."""
        lines = self._read(str.splitlines, "tc", "-s", "qdisc", "show")
        return [line.strip() for line in lines if line.startswith("qdisc ")]

    def tc_filters(self, device: str, direction: str) -> str:
        """Return the ``ingress`` or ``egress`` filters of a device, or else those of its queue, as tc(8) does."""
        return self.run("tc", "-s", "filter", "show", "dev", device, *direction.split()).stdout

    def reads(self, protocol: str = "") -> Iterator[SlowRead]:
        """Yield the reads for a packet of a ``protocol``; without one, for a tunnel, which meets no NAT or socket."""
        return (
            SlowRead(partial(read, self), self.node)
            for read in self.readers(protocol, in_pod=bool(self.netns))
        )

    @classmethod
    def readers(cls, protocol: str, *, in_pod: bool) -> Iterator[Callable[[Self], object]]:
        """Yield :meth:`reads` for a stack that is not known yet."""
        yield from (cls.links, cls.routes, cls.routing_rules, cls._neighbours, cls.device_settings)
        yield from (cls._listed_tables, cls.qdiscs, cls.xfrm_policies)
        yield cls.default_ttl if in_pod else cls.ipsets
        yield from (partial(cls.tables, name=name) for name in _WITHOUT_NAT)
        if protocol:
            yield partial(cls.tables, name="nat")
            yield lambda stack: stack._common_chains() or stack._listed_tables("nat")
            yield cls.ignores_pings if protocol == "icmp" else cls.listeners

    def run(self, *argv: str) -> CommandRun:
        """Return the output of a command in the namespace."""
        return netns_output(self.model, self.node, self.netns, argv)

    def run_now(self, *argv: str) -> CommandRun:
        """Return a new run of a command, as counters need it, with any exit status. Raises ClusterError."""
        return self.model.cluster.run_on_node(self.node, in_netns(self.netns, *argv), timeout=TIMEOUT)

    def routing_rules(self) -> str:
        """Return the rules as ip-rule(8) prints them."""
        return self.run("ip", f"-{self.family}", "rule", "show").stdout

    @property
    def _nft_family(self) -> str:
        return family_name(self.family)

    def _may_have_table(self, name: str) -> bool:
        """Return False if nftables has no such table, and the legacy variant has none at all."""
        is_listed = any(table[:2] == (self._nft_family, name) for table in self._listed_tables())
        return is_listed or may_have_legacy(self.run, self.family)

    def _chains_of_table(self, name: str) -> Iterator[BaseChain]:
        if (self._nft_family, name) in self._read_listing(parse_dormant_tables):
            # iptables 1.8.9 prints its rules as usual.
            raise UnreadError(tr("The table {name} of iptables is dormant.", name=name), node=self.node)
        common = self._common_chains() if name == "nat" else ()
        for table in common or self._tables_as_loaded(name):
            if isinstance(table, Table) and table.omitted:
                rules = partial(self._nat_rules, [table])
                yield from (chain._replace(chains=rules) for chain in table.base_chains())
            else:
                yield from table.base_chains()

    def _common_chains(self) -> Sequence[Table]:
        """Return the tables nat without the chains of Services; none if they cannot be read that way."""
        listed = list_nat_chains(self.run, self.family, COMMON_CHAINS) if self.is_selective else None
        table = self._parse(_PARSE_NAT[self.family], listed.stdout, ("iptables", "nat")) if listed else None
        if listed is None or table is None:
            return ()
        legacy = legacy_rules(self.run, self.family, "nat", listed)
        return [table, *self._parse(parse_tables, legacy, ("iptables-legacy", "nat"))]

    def _nat_rules(self, parts: list[Table], chain: str, destination: str) -> Sequence[Rule] | None:
        """Return the rules of a chain of nat. That of a Service is first read, and added to the known ``parts``."""
        for part in parts:
            if chain in part.policies:
                return part.rules(chain, destination)
        if not re.fullmatch(SERVICE_CHAIN, chain):  # an unknown target
            return None
        listed = list_nat_chains(self.run, self.family, chain)
        if listed and (below := parse_nat_chains(listed.stdout, self.family)):
            parts.append(below)
            return below.rules(chain, destination)
        whole = self._tables_as_loaded("nat")[0]
        if isinstance(whole, Table):
            parts.append(whole)
        return next((base.chains(chain, destination) for base in whole.base_chains()), None)

    def _tables_as_loaded(self, name: str) -> Sequence[Table | NftTable]:
        """Return the tables of iptables with a name. One that iptables-save cannot print is listed by nft."""
        tables = self.whole_tables(name) if name == "nat" else self.tables(name)
        needs_nft = ListedTable(self._nft_family, name, needs_nft=True) in self._listed_tables(name)
        if not needs_nft and all(table.is_readable for table in tables):
            return tables
        return [self.nft_table(f"{self._nft_family} {name}"), *(table for table in tables if table.is_legacy)]

    def _listed_tables(self, inspected: str = "") -> Sequence[ListedTable]:
        """Return all tables of nftables. On a node, the rules of the large table nat are ``inspected`` separately."""
        return self._read_listing(parse_nft_tables, inspected)

    def _read_listing[T](self, parse: Callable[[str], Sequence[T]], inspected: str = "") -> Sequence[T]:
        of_node = ("nat",) if inspected == "nat" else _WITHOUT_NAT
        try:
            return self._read(parse, *LIST_NFT_TABLES, ",".join(IPTABLES_TABLES if self.netns else of_node))
        except UnreadError as error:
            if NO_NFTABLES in error.reason:
                return ()
            raise

    def _neighbours(self) -> str:
        return self.run("ip", f"-{self.family}", "neigh").stdout

    def _read[T](self, parse: Callable[[str], T], *argv: str) -> T:
        return self._parse(parse, self.run(*argv).stdout, argv)

    def _parse[T](self, parse: Callable[[str], T], text: str, argv: tuple[str, ...]) -> T:
        """Parse an output once. Each command is a fact of its own, so that an update repeats all in one exec."""
        try:
            return _OUTPUTS.get((self.node, self.netns, self.family, argv), parse, text)
        except NOT_UNDERSTOOD:
            raise self._unknown_format(argv[0]) from None

    def _unknown_format(self, program: str) -> UnreadError:
        return UnreadError(
            tr("The output of {program} has an unknown format.", program=program), node=self.node
        )
