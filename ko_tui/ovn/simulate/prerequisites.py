"""The prerequisites of a flow's actions, which OVN adds to its match."""

from collections.abc import Iterable, Iterator

from ko_tui.ovn.language import match
from ko_tui.ovn.language.actions import Action, ActionCall
from ko_tui.ovn.language.symbols import SymbolTable

_ACTIONS_BY_PREREQUISITE = {
    "ip": "ip.ttl-- ct_next ct_commit ct_commit_nat ct_commit_to_zone ct_dnat ct_snat ct_dnat_in_czone "
    "ct_snat_in_czone ct_lb ct_lb_mark ct_lb_mark_local",
    "ip4": "icmp4 icmp4_error arp",
    "ip6": "icmp6 icmp6_error nd_ns put_nd_ra_opts",
    "tcp": "tcp_reset",
    "udp": "dns_lookup",
    "sctp": "sctp_abort",
    "nd_ns": "nd_na nd_na_router",
}
_PREREQUISITES = {
    name: prerequisite for prerequisite, names in _ACTIONS_BY_PREREQUISITE.items() for name in names.split()
}


def prerequisites(actions: Iterable[Action], symbols: SymbolTable, *, any_family: bool) -> list[str]:
    """Return the expressions that must hold for ``actions``, each once.

    ``any_family``: ``arp`` and ``nd_ns`` take packets of either family (25.03 and later), not just their own.
    """
    return list(dict.fromkeys(_all_prerequisites(actions, symbols, any_family)))


def _all_prerequisites(actions: Iterable[Action], symbols: SymbolTable, any_family: bool) -> Iterator[str]:
    for action in actions:
        if isinstance(action, ActionCall):
            if action.name in ("clone", "reject"):
                yield from _all_prerequisites(action.actions, symbols, any_family)
            elif any_family and action.name in ("arp", "nd_ns"):
                yield "ip"
            elif action.name in _PREREQUISITES:
                yield _PREREQUISITES[action.name]
        for ref in _fields(action):
            if prerequisite := symbols[ref.name].prerequisites:
                yield prerequisite


def _fields(action: Action) -> Iterator[match.FieldRef]:
    operands: list[object] = [getattr(action, name) for name in action.__struct_fields__]
    operands += action.arguments.values() if isinstance(action, ActionCall) else ()
    return (operand for operand in operands if isinstance(operand, match.FieldRef))
