"""Check that a node forwards and translates IPv4 packets. A trace does not use this: it follows its own packet."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Self

from ko_tui.backend.model.model import Model
from ko_tui.backend.model.nodes import all_node_names, controller_status
from ko_tui.backend.model.pods import is_out_of_reach
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.stack import Stack
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.i18n import N_
from ko_tui.ovn.linux.netfilter import Table

IPTABLES = "iptables"
MAX_NODES = 10  # in a larger cluster, only a named node is read: kube-proxy makes the table large
_MASQUERADE_CHAIN = "OVN-POSTROUTING"
_PROXY_CHAINS = {"KUBE-SERVICES": "KUBE-SVC-", "KUBE-NODEPORTS": "KUBE-EXT-"}  # and where their rules jump


class NodeKernel(Subject, frozen=True):
    """The forwarding setting and the table nat of a node."""

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        names = all_node_names(model)
        return [cls(name, name) for name in names if len(names) <= MAX_NODES]

    def depends_on(self, model: Model) -> Iterable[Subject]:
        return [NodeSubject.named(self.node)]

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        stack = Stack(model, self.node, "", 4)

        def after_switch(read: Callable[[], object]) -> None:
            """Wait for the first exec on the node, to share the one that looks into its pods."""
            controller_status(model, self.node)
            read()

        reads = [
            SlowRead(partial(after_switch, read), self.node)
            for read in (partial(stack.tables, "nat"), stack.device_settings)
        ]
        return reads if self.is_read(model) else ()

    def is_read(self, model: Model) -> bool:
        """Return False where commands cannot share an exec. That also keeps a node's rules out of snapshots."""
        cluster = model.cluster
        return model.may_query(self.node) and (cluster.runner.runs_batches or not cluster.live)


class NoForwarding(Problem, frozen=True):
    key = "node.no_forwarding"
    title = N_("IP forwarding is off on node {node}")
    many = N_("IP forwarding is off on {count} nodes")
    evidence = "net.ipv4.conf.ovn0.forwarding=0"
    effect = N_("Pods cannot leave the cluster through that node, and its NodePorts fail.")
    advice = N_("Turn it on there: sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.ovn0.forwarding=1")


class NoNatRules(Problem, frozen=True):
    key = "node.no_nat_rules"
    title = N_("Node {node} lacks the NAT rules of kube-ovn-cni")
    many = N_("{count} nodes lack the NAT rules of kube-ovn-cni")
    evidence = N_("iptables chain {chain} is empty or unused")
    effect = N_("natOutgoing does not work there.")
    advice = N_(
        "Restart its pod, which writes them: kubectl delete pods -n {namespace} -l app=kube-ovn-cni "
        "--field-selector spec.nodeName={node}"
    )
    chain: str


class NoProxyRules(NoNatRules, frozen=True):
    key = "node.no_proxy_rules"
    title = N_("Node {node} lacks NAT rules of kube-proxy")
    many = N_("{count} nodes lack NAT rules of kube-proxy")
    effect = N_("NodePorts do not work there.")
    advice = N_(
        "Restart its pod, which writes them: kubectl delete pods -n kube-system -l k8s-app=kube-proxy "
        "--field-selector spec.nodeName={node}"
    )


@NodeKernel.check
def check_kernel(model: Model, kernel: NodeKernel) -> Sequence[Problem]:
    """Check a node on which kube-ovn-cni has created its chains of iptables."""
    if not kernel.is_read(model):
        return ()
    controller_status(model, kernel.node)  # raises if no command runs there
    try:
        return list(_problems(Stack(model, kernel.node, "", 4), kernel))
    except UnreadError as error:
        if not error.is_error or is_out_of_reach(error.cause or error):
            return ()  # the profile has no such read, or the missing pod is a problem of its own
        raise UnreadError(
            error.reason, is_error=True, source=IPTABLES, node=kernel.node, cause=error.cause
        ) from None


def _problems(stack: Stack, kernel: NodeKernel) -> Iterator[Problem]:
    tables = [table for table in stack.tables("nat") if _MASQUERADE_CHAIN in table.policies]
    if not tables:
        return
    if stack.device_settings().get("ovn0", {}).get("forwarding") == "off":
        yield NoForwarding(kernel)
    for chain in sorted(set.intersection(*map(_broken_chains, tables))):
        yield (NoProxyRules if chain in _PROXY_CHAINS else NoNatRules)(kernel, chain)


def _broken_chains(table: Table) -> set[str]:
    """Return the chains that have lost their rules. Those of kube-proxy then leave the chains of Services unused."""
    unused = table.unused_chains()
    broken = {
        chain
        for chain, prefix in _PROXY_CHAINS.items()
        if chain not in table.lines and any(name.startswith(prefix) for name in unused)
    }
    if _MASQUERADE_CHAIN in unused or _MASQUERADE_CHAIN not in table.lines:
        broken.add(_MASQUERADE_CHAIN)
    return broken
