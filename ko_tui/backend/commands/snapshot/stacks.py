"""Save the routes, firewall and sockets of a node."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.facts.pods import is_out_of_reach
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError, read_or


def read_node_stack(cluster: Cluster, node: str) -> None:
    """Read both IP families of a node, with shared execs. Raises UnreadError if even its routes cannot be read.

    A tool that fails is saved with its error, so that a replay reports it where it matters.
    """
    with cluster.question():
        model = Model(cluster, is_narrow=True)
        stacks = [Stack(model, node, "", family) for family in (4, 6)]
        model.read_ahead(read for stack in stacks for read in stack.reads("tcp"))
        _require_routes(stacks[0])
        read_or(None, stacks[0].virtual_servers)
        read_or(None, lambda: list(stacks[0].firewall_nft_tables()))


def _require_routes(stack: Stack) -> None:
    try:
        stack.routes()
    except UnreadError as error:
        # A missing kube-ovn-cni is a problem that the snapshot shows.
        if error.withholds_verdict and not is_out_of_reach(error.cause or error):
            raise
