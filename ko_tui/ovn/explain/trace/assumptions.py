"""What ovn-trace assumes, guesses or leaves out (ovn-trace(8)).

An assumption is a key of ``texts/ovn/assumptions.toml``.
"""

from __future__ import annotations

from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.language.actions import Action, ActionCall
from ko_tui.ovn.language.match import ChassisResident, Expression, walk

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


def match_assumptions(match: Expression) -> list[str]:
    """Return the assumptions for a match: a trace treats every port as resident on the node."""
    return ["chassis"] if any(isinstance(term, ChassisResident) for term in walk(match)) else []
