"""Check that a node routes, forwards and translates packets. A trace mostly follows its own packet instead."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Self

from ko_tui.backend.access.cluster.missed_reads import MissedReads, note_missed
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.nodes import all_node_names, controller_status
from ko_tui.backend.model.facts.pods import is_out_of_reach
from ko_tui.backend.model.facts.stack import NO_FORWARDING, Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError, read_if_available, read_or
from ko_tui.backend.network.nodes.subject import NodePart
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.linux.netfilter import Table
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.texts.i18n import N_

IPTABLES = "iptables"
MAX_KERNELS = 10  # in a larger cluster, only a named node is read: kube-proxy makes the table large
_MASQUERADE_CHAIN = "OVN-POSTROUTING"
_NFT_MASQUERADE_CHAIN = "nat-postrouting"
_PROXY_CHAINS = {"KUBE-SERVICES": "KUBE-SVC-", "KUBE-NODEPORTS": "KUBE-EXT-"}  # and where their rules jump


class NodeKernel(NodePart, frozen=True):
    """The routes, the forwarding setting and the table nat of a node."""

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        names = all_node_names(model)
        return [cls(name, name) for name in names if len(names) <= MAX_KERNELS]

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        stack = Stack(model, self.node, "", 4)

        def after_switch(read: Callable[[], object]) -> None:
            """Wait for the first exec on the node, to share the one that looks into its pods."""
            controller_status(model, self.node)
            read()

        if not self.is_read(model):
            return ()
        reads: list[Callable[[], object]] = [stack.routes, stack.kube_ovn_table]
        for family in {4, *read_or((), _families, model)}:
            of_family = Stack(model, self.node, "", family)
            reads += (partial(of_family.tables, "nat"), of_family.device_settings)
        return [SlowRead(partial(after_switch, read), self.node) for read in reads]

    def is_read(self, model: Model) -> bool:
        """Return False in strict mode and while a snapshot is saved, where commands never share an exec."""
        cluster = model.cluster
        return model.may_query(self.node) and (cluster.runner.allows_batches or not cluster.live)


class NoForwarding(Problem, frozen=True):
    key = NO_FORWARDING
    title = N_("IP forwarding is off on node {node}")
    many = N_("IP forwarding is off on {count} nodes")
    evidence = "{settings}"
    impact = N_("Pods cannot leave the cluster through that node, and its NodePorts fail.")
    advice = N_("Turn it on there: sysctl -w {correction}")
    settings: str
    correction: str


class NoNatRules(Problem, frozen=True):
    key = "node.no_nat_rules"
    title = N_("Node {node} lacks the NAT rules of kube-ovn-cni")
    many = N_("{count} nodes lack the NAT rules of kube-ovn-cni")
    evidence = N_("chain {chain} is empty or unused")
    impact = N_("natOutgoing does not work there.")
    advice = N_(
        "kube-ovn-cni restores them every 3 s, with nftables every 5 min. Look for errors in its log on {node}."
    )
    chain: str


class NoProxyRules(NoNatRules, frozen=True):
    key = "node.no_proxy_rules"
    title = N_("Node {node} lacks NAT rules of kube-proxy")
    many = N_("{count} nodes lack NAT rules of kube-proxy")
    impact = N_("NodePorts do not work there.")
    advice = N_(
        "Look for iptables errors in the log of kube-proxy on {node}, and for a firewall service that flushes "
        "its rules."
    )


class UnderlayThroughOvn(Problem, frozen=True):
    key = "node.underlay_route"
    packet_effect = Effect.MAY_STOP
    title = N_("Node {node} routes underlay subnet {subnet} through ovn0")
    many = N_("{count} nodes route an underlay subnet through ovn0")
    evidence = "{route}"
    impact = N_("Its packets enter OVN instead of the physical network, so replies may be lost.")
    advice = N_(
        "Unless that is intended, route it through the physical network. On {node}: ip route show {network}"
    )
    subnet: str
    network: str
    route: str

    def affects(self, path: PacketPath) -> bool:
        return in_networks(path.destination, self.network)


def physical_networks(model: Model) -> Mapping[str, str]:
    """Return the subnet of each network for which kube-ovn-cni adds no route (pkg/daemon, reconcileRouters)."""
    subnets = model.objects(Subnet)
    routed = {
        subnet.spec.cidr_block
        for subnet in subnets
        if subnet.is_routed and subnet.vpc == model.flags.cluster_router
    }
    return {
        network: subnet.name
        for subnet in subnets
        if not subnet.is_routed and subnet.spec.cidr_block not in routed
        for network in subnet.spec.cidr_block.split(",")
    }


@NodeKernel.check
def check_routes(model: Model, kernel: NodeKernel) -> Sequence[Problem]:
    """Check that a node reaches underlay subnets through the physical network."""
    networks = physical_networks(model) if kernel.is_read(model) else {}
    return _check_stack(model, kernel, partial(_route_problems, networks), "ip route")


@NodeKernel.check
def check_kernel(model: Model, kernel: NodeKernel) -> Sequence[Problem]:
    """Check a node on which kube-ovn-cni has created its chains."""
    return _check_stack(model, kernel, _nat_problems, IPTABLES)


@NodeKernel.check
def check_forwarding(model: Model, kernel: NodeKernel) -> Sequence[Problem]:
    """Check that a node forwards each IP family for which kube-ovn-cni has created its chains."""
    families = _families(model) if kernel.is_read(model) else ()
    return _check_stack(model, kernel, partial(_forwarding_problems, families), "ip netconf")


def _families(model: Model) -> Sequence[int]:
    """Return the IP families of the subnets that nodes route."""
    subnets = (
        subnet
        for subnet in model.objects(Subnet)
        if subnet.is_routed and subnet.vpc == model.flags.cluster_router
    )
    return sorted(
        {6 if ":" in network else 4 for subnet in subnets for network in subnet.spec.cidr_block.split(",")}
    )


def _check_stack(
    model: Model, kernel: NodeKernel, check: Callable[[Stack, NodeKernel], Iterable[Problem]], source: str
) -> Sequence[Problem]:
    if not kernel.is_read(model):
        return ()
    controller_status(model, kernel.node)  # raises if no command runs there
    problems: list[Problem] = []
    with MissedReads() as missed:
        try:
            problems += check(Stack(model, kernel.node, "", 4), kernel)
        except UnreadError as error:
            # A missing pod is a problem of its own.
            if error.withholds_verdict and not is_out_of_reach(error.cause or error):
                raise _with_source(error, source, kernel.node) from None
    note_missed(*(_with_source(error, source, kernel.node) for error in missed.values()))
    return problems


def _with_source(error: KoError, source: str, node: str) -> UnreadError:
    unread = UnreadError.of(error, source)
    return UnreadError(unread.reason, is_error=unread.is_error, source=source, node=node, cause=unread.cause)


def _route_problems(networks: Mapping[str, str], stack: Stack, kernel: NodeKernel) -> Iterator[Problem]:
    for network, subnet in networks.items():
        routes = (route for route in stack.routes() if (route.table, route.network) == ("main", network))
        route = min(routes, key=lambda route: route.metric, default=None)
        if route and route.device == "ovn0":
            yield UnderlayThroughOvn(kernel, subnet, network, route.text)


def _forwarding_problems(families: Sequence[int], stack: Stack, kernel: NodeKernel) -> Iterator[Problem]:
    settings = []
    corrections = []
    for family in families:
        of_family = Stack(stack.model, stack.node, "", family)
        if not read_if_available(True, of_family.forwards, "ovn0") and _has_own_chains(of_family):
            settings.append(f"{of_family.forwarding_setting('ovn0')}=0")
            corrections += [f"{of_family.forwarding_setting(device)}=1" for device in ("all", "ovn0")]
    if settings:
        yield NoForwarding(kernel, " ".join(settings), " ".join(dict.fromkeys(corrections)))


def _own_tables(tables: Iterable[Table]) -> list[Table]:
    return [table for table in tables if _MASQUERADE_CHAIN in table.policies]


def _has_own_chains(stack: Stack) -> bool:
    return bool(_own_tables(stack.tables("nat")) or _nft_table(stack))


def _nft_table(stack: Stack) -> NftTable | None:
    """Return Kube-OVN's table of nftables. It does not count while its rules of iptables are in use."""
    if any(_MASQUERADE_CHAIN not in _broken_chains(table) for table in _own_tables(stack.tables("nat"))):
        return None
    return read_if_available(None, stack.kube_ovn_table)


def _nat_problems(stack: Stack, kernel: NodeKernel) -> Iterator[Problem]:
    native = _nft_table(stack)
    if native is None:
        yield from _iptables_problems(stack, kernel)
    elif native.rules(_NFT_MASQUERADE_CHAIN) == []:
        yield NoNatRules(kernel, f"{native.name} {_NFT_MASQUERADE_CHAIN}")


def _iptables_problems(stack: Stack, kernel: NodeKernel) -> Iterator[Problem]:
    tables = _own_tables(stack.tables("nat"))
    if any(table.omitted and _broken_chains(table) for table in tables):  # only all chains prove it
        tables = _own_tables(stack.whole_tables("nat"))
    if not tables:
        return
    for chain in sorted(set.intersection(*map(_broken_chains, tables))):
        yield (NoProxyRules if chain in _PROXY_CHAINS else NoNatRules)(kernel, chain)


def _broken_chains(table: Table) -> set[str]:
    """Return the chains that have lost their rules. Those of kube-proxy then leave the chains of Services unused."""
    unused = table.unused_chains().union(table.omitted)
    broken = {
        chain
        for chain, prefix in _PROXY_CHAINS.items()
        if chain not in table.lines and any(name.startswith(prefix) for name in unused)
    }
    if _MASQUERADE_CHAIN in unused or _MASQUERADE_CHAIN not in table.lines:
        broken.add(_MASQUERADE_CHAIN)
    return broken
