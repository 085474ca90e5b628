"""The OpenFlow groups of a node, with which it chooses the backend of a Service."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.background import is_background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.errors import KoError
from ko_tui.ovn.output.listings import OpenFlowGroup, parse_groups
lazy from ko_tui.backend.model.flows.openflow import DUMP_GROUPS

MAX_AGE = 300.0  # seconds


def node_groups(
    cluster: Cluster, node: str, cancel: Cancel | None, *, refresh: bool = False
) -> Sequence[OpenFlowGroup]:
    """Return the groups of a node; none if they cannot be read. Background work queries no further node."""

    def read() -> Sequence[OpenFlowGroup]:
        try:
            run = cluster.run(cluster.ovs(node), DUMP_GROUPS, timeout=8, cancel=cancel)
            return parse_groups(require_success(run).stdout)
        except ExecCancelledError, RequestCancelledError:
            raise
        except KoError:
            return ()  # the verdict covers all endpoints, so it does not depend on the groups

    if not node or (is_background_work() and cluster.cache.peek(("groups", node)) is None):
        return ()
    return cluster.cache.get(("groups", node), read, max_age=0.0 if refresh else MAX_AGE).value
