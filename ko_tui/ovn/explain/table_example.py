"""Choose the flow that shows best what a table does."""

from collections import Counter
from collections.abc import Sequence

from ko_tui.ovn.explain.priorities import ACL_OFFSET, NORTHD_PRIORITY
from ko_tui.ovn.explain.rules import holds_acls
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.util.regex import regex

MAX_CANDIDATES = 400
_ENOUGH_ACTIONS = 90  # characters; more actions do not make a better example
_VALUE = regex(r'"[^"]*"|[$@][\w.]+|[\da-f]*[.:][\da-f.:/,]{4,}|\b\d{2,}')
_RARE_TRAFFIC = regex(r"ip6|icmp6|\bnd|xxreg|mcast|tunnel_rx|frag|svc_monitor|reject")


def spread[T](items: Sequence[T]) -> Sequence[T]:
    """Return at most MAX_CANDIDATES items, at equal distances."""
    return items[:: len(items) // MAX_CANDIDATES + 1]


def acts(flow: Flow) -> bool:
    """Return whether a flow does more than continue to the next table, or drop what no other flow matches."""
    return flow.actions != "next;" and (flow.match, flow.actions) != ("1", "drop;")


def typical_flow(flows: Sequence[Flow]) -> Flow | None:
    """Return a flow for everyday traffic, of the most frequent form; None if no flow :func:`acts`.

    Among ACLs, that of a port group comes before OVN's own.
    """
    acting = [flow for flow in flows if acts(flow)]
    forms = Counter(map(_form, acting))

    def rank(flow: Flow) -> tuple[object, ...]:
        is_acl = holds_acls(flow.stage) and ACL_OFFSET <= flow.priority < NORTHD_PRIORITY
        return (
            _RARE_TRAFFIC.search(f"{flow.match} {flow.actions}") is not None,
            -sum(sign in flow.match for sign in "@$") if is_acl else 0,
            flow.actions == "drop;",
            -forms[_form(flow)],
            -min(len(flow.actions), _ENOUGH_ACTIONS),
            len(flow.match),
            flow.match,
            flow.actions,
            flow.datapath,
        )

    return min(acting, key=rank, default=None)


def _form(flow: Flow) -> str:
    return _VALUE.sub("", f"{flow.match} {flow.actions}")
