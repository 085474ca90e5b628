"""The findings of ``drops``: that packets were dropped, and why some may be missing."""

from collections.abc import Sequence

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.severity import Severity
from ko_tui.texts.i18n import N_, tr


class DropsFound(Fault, frozen=True):
    key = "drops.found"
    title = N_("Dropped packets: {count:,}")
    count: int


class MissedDrops(Fault, frozen=True):
    severity = Severity.UNKNOWN
    not_in_facts = ("node", "why")


class NodeUnread(MissedDrops, frozen=True):
    key = "drops.node_unread"
    title = N_("{node} was not read: {why}")
    node: str
    why: str

    @property
    def about(self) -> str:
        return self.node


class NodesWaiting(MissedDrops, frozen=True):
    key = "drops.left_out"
    title = N_("Nodes not read this time ({left:,}): {names}")
    advice = N_("To read others: ko-tui drops --node NAME, or --all-nodes")
    left: int
    nodes: Sequence[str]

    @property
    def names(self) -> str:
        return join_first(self.nodes, ", ")


class CountersReset(MissedDrops, frozen=True):
    key = "drops.reset"
    rules: Sequence[str]

    @property
    def title(self) -> str:
        return tr("Drops may be missing: counters were reset for {rules}", rules=join_first(self.rules, ", "))


class RulesUnread(MissedDrops, frozen=True):
    key = "drops.rules_unread"
    title = N_("Rules and objects are not shown: {why}")
    why: str


class KernelUnread(MissedDrops, frozen=True):
    key = "drops.kernel_unread"
    tools: Sequence[str]
    nodes: Sequence[str]

    @property
    def title(self) -> str:
        tools, nodes = ", ".join(self.tools), join_first(self.nodes, ", ")
        return tr("Not checked: the kernel's counters of {tools} on {nodes}", tools=tools, nodes=nodes)
