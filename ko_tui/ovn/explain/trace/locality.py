"""Load balancers that use only the backends on the packet's node.

OVN has ``ct_lb_mark_local`` for this. With prefer-local, Kube-OVN's patched ovn-northd adds a flow with
``is_chassis_resident`` for each backend. ovn-trace treats every backend as local.
"""

from ko_tui.ovn.output.trace_model import Stage, Trace
from ko_tui.util.regex import regex

RESIDENT_PORT = regex(r'is_chassis_resident\("(?!cr-)')
"""A test for the node of a port, other than the gateway port of a router."""


def balances_locally(stage: Stage) -> bool:
    """Return whether a stage chooses only among the backends on its node."""
    action = ("ct_lb(", "ct_lb_mark(") if RESIDENT_PORT.search(stage.match) else ()
    return any(line.text.startswith(("ct_lb_mark_local", *action)) for line in stage.lines)


def uses_local_backends(trace: Trace) -> bool:
    """Return whether a load balancer of a trace chooses only among the backends on its node."""
    return any(balances_locally(stage) for _, stage in trace.stages())
