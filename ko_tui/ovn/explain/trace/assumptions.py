"""What ovn-trace assumes, guesses or leaves out (ovn-trace(8)).

An assumption is a key of ``texts/ovn/assumptions.toml``.
"""

from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.dataflow import names_read
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket
from ko_tui.ovn.language.actions import Action, ActionCall
from ko_tui.ovn.language.match import ChassisResident, Expression, walk
from ko_tui.ovn.output.trace_model import Stage

_LOOKUPS = ("ct_next", "ct_lb;", "ct_lb_mark;", "ct_dnat;", "ct_snat;")  # their result is a state
_PRINTED = {  # by a part of what ovn-trace prints
    "default (use --ct": "default_ct",
    "not implemented": "not_implemented",
    'Replacing type "chassisredirect"': "chassisredirect",
    "/* No MAC binding": "no_mac_binding",
    "Randomly selected": "random_choice",
}


def action_assumptions(action: Action) -> list[str]:
    """Return the assumptions for an action; none if the trace really carries it out."""
    if not isinstance(action, ActionCall):
        return []
    name = action.name.removesuffix("_in_czone")  # the conntrack zone does not change the assumption
    if name in ("ct_dnat", "ct_snat") and action.arguments:
        # The trace translates to the given address. Only without one does the result depend on conntrack.
        return []
    keys = ["random_backend", name] if len(action.arguments.get("backends", ())) > 1 else [name]
    return [key for key in keys if section_text("assumptions", key)]


def printed_assumptions(text: str) -> list[str]:
    """Return the assumptions that a comment, an error or the header of a block reports."""
    return [key for part, key in _PRINTED.items() if part in text]


def carry_assumptions(stage: Stage, packet: RunningPacket, *, models_nodes: bool) -> list[str]:
    """Return the assumptions for a stage that uses a value which ovn-trace keeps or clears, unlike a real node."""
    if models_nodes or not (packet.has_carried_state or packet.ingress_flags):
        return []
    names = names_read(stage.match, tuple(stage.actions))
    uses_state = any(name.startswith(("ct.", "ct_")) for name in names) or any(
        action.startswith(_LOOKUPS) for action in stage.actions
    )
    applies = {
        "carried_state": packet.has_carried_state and uses_state,
        "cleared_flags": any(name in packet.ingress_flags for name in names),
    }
    return [key for key, holds in applies.items() if holds]


def match_assumptions(match: Expression) -> list[str]:
    """Return the assumptions for a match: a trace treats every port as resident on the node."""
    return ["chassis"] if any(isinstance(term, ChassisResident) for term in walk(match)) else []
