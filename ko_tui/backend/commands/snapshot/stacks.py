"""Save the routes, firewall and sockets of a node."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available, read_or


def read_node_stack(cluster: Cluster, node: str) -> None:
    """Read both IP families of a node, with shared execs. Raises UnreadError if even its routes cannot be read.

    A tool that fails is saved with its error, so that a replay reports it where it matters.
    """
    with cluster.question():
        model = Model(cluster, is_narrow=True)
        stacks = [Stack(model, node, "", family) for family in (4, 6)]
        model.read_ahead(read for stack in stacks for read in stack.reads("tcp"))
        read_if_available((), stacks[0].routes)
        read_or(None, stacks[0].virtual_servers)
        read_or(None, lambda: list(stacks[0].firewall_nft_tables()))
