"""Assign each node of a trace to its branch: the copy of the packet that it belongs to.

ovn-trace shows branches only by indentation. A deeper block is a copy of the packet, and so is each egress block
below a multicast block.
"""

from collections.abc import Iterator

from msgspec import Struct, field

from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket
from ko_tui.ovn.explain.trace.trail import Trail
from ko_tui.ovn.output.trace_model import Block, Stage, Trace, TraceNode

_PIPELINES = ("ingress", "egress")


class Branch(Struct):
    """One copy of the packet, with its hops so far."""

    packet: RunningPacket = field(default_factory=RunningPacket)
    trail: Trail = field(default_factory=Trail)
    indent: int = 0  # the column of its blocks
    entered: Block | None = None  # the pipeline that it is in
    parent: Branch | None = None  # the branch that it has yet to be copied from
    last_stage: int = -1  # the index of the stage that it passed last

    def fork(self, indent: int) -> Branch:
        """Return a new branch that starts here. It is empty until :meth:`begin` is called."""
        return Branch(indent=indent, entered=self.entered, parent=self)

    def begin(self) -> None:
        """Copy the packet and the hops of the parent branch. Further calls do nothing."""
        if self.parent is not None:
            self.packet = self.parent.packet.copy()
            self.trail = self.parent.trail.copy()
            self.last_stage = self.parent.last_stage
            self.parent = None


class BranchStep(Struct):
    """A node of a trace with its branch. ``block`` is the pipeline that the branch was in before the node."""

    node: TraceNode
    branch: Branch
    block: Block | None


class _OpenBranches:
    """The branches and floods that enclose the current line of a trace."""

    def __init__(self, packet: RunningPacket) -> None:
        self._stack = [Branch(packet)]
        self._floods: dict[int, tuple[Block, Branch]] = {}  # multicast blocks and their branches, by column

    def at_column(self, column: int) -> Branch:
        """Close the branches that are indented deeper than ``column``, and return the current one."""
        while len(self._stack) > 1 and self._stack[-1].indent > column:
            self._stack.pop()
        return self._stack[-1]

    def enter(self, block: Block) -> Branch:
        """Return the branch of a block, which may be a new one."""
        current = self.at_column(block.indent)
        self._floods = {column: flood for column, flood in self._floods.items() if column < block.indent}
        if flooding := self._flooding_branch(block, current):
            if current.indent == block.indent:  # the previous copy has ended
                self._stack.pop()
            self._stack.append(flooding.fork(block.indent))
        elif block.indent > current.indent:
            self._stack.append(current.fork(block.indent))
        if block.kind == "multicast":
            self._floods[block.indent] = (block, self._stack[-1])
        return self._stack[-1]

    def _flooding_branch(self, block: Block, current: Branch) -> Branch | None:
        """Return the branch that floods, if the block is the egress pipeline of another of its copies."""
        if block.kind != "egress" or not self._floods:
            return None
        multicast, flooding = self._floods[max(self._floods)]
        entered = current.entered if current.indent == block.indent else None
        has_reentered = (
            entered is not None and entered.pipeline == "ingress" and entered.datapath == block.datapath
        )
        return flooding if block.datapath == multicast.datapath and not has_reentered else None


def steps(trace: Trace, packet: RunningPacket) -> Iterator[BranchStep]:
    """Yield each stage, block and loose line with its branch, in printed order. The first branch has ``packet``.

    Call ``begin`` on the branch of each step before using it, so that it copies the packet with all changes so far.
    """
    branches = _OpenBranches(packet)
    for parent, node in trace.nodes:
        if isinstance(node, Block):
            branch = branches.enter(node)
        else:
            branch = branches.at_column(parent.indent if parent is not None else 0)
        yield BranchStep(node, branch, branch.entered)
        if isinstance(node, Block) and node.kind in _PIPELINES:
            branch.entered = node


def following(all_steps: list[BranchStep], index: int) -> Iterator[tuple[Stage, bool]]:
    """Yield the later stages of a step's branch and of its forks, and whether each is in the same pipeline."""
    branch = all_steps[index].branch
    in_same_pipeline = True
    for later in range(index + 1, len(all_steps)):
        step = all_steps[later]
        if step.branch.indent < branch.indent:
            return
        if isinstance(step.node, Block) and step.node.kind in _PIPELINES:
            in_same_pipeline = False
        elif isinstance(step.node, Stage):
            yield step.node, in_same_pipeline and step.branch is branch
