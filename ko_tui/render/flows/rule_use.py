"""Describe the connections that a rule decides."""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING

from ko_tui.ovn.explain.objects import owner_label
from ko_tui.render.flows.logical import priority_label
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.port_ranges import ports_text
from ko_tui.texts.i18n import N_, abbreviate, join, tr

if TYPE_CHECKING:
    from ko_tui.backend.paths.reach.rule_use import RuleUse, Shadow


def rule_use_lines(use: RuleUse, most: int) -> list[Line]:
    """Return one line with up to ``most`` names in each list."""
    if use.example:
        text = _decided(use, most)
    elif use.shadows:
        rules = abbreviate(list(dict.fromkeys(map(_rule_name, use.shadows))), most, "; ")
        text = tr(
            "Shadowed by the flows with {rules}, for first packets and replies of TCP, UDP, SCTP and ping.",
            rules=rules,
        )
    else:
        text = tr("No first packet or reply of TCP, UDP, SCTP or ping reaches this rule and matches it.")
    if use.doubt:
        text = tr("Uncertain: {why} {text}", why=use.doubt, text=text if use.example or use.shadows else "")
    return text_lines(text, tone="warn" if use.doubt or use.shadows else "")


def _rule_name(shadow: Shadow) -> str:
    name = owner_label(shadow.owner) if shadow.owner and shadow.owner.owner else shadow.flow.match
    return f"{priority_label(shadow.flow.priority)} ({name})"


def _decided(use: RuleUse, most: int) -> str:
    texts = {
        family: ports_text(list(ranges)) for family, ranges in groupby(use.ports, lambda each: each.family)
    }
    ports, *others = set(texts.values())
    if others:
        ports = join("; ", (f"IPv{family} {text}" for family, text in texts.items()))
    pattern = (
        N_("Decides replies for connections from {sources} to {destinations} ({ports}).")
        if use.is_reply
        else N_("Decides connections from {sources} to {destinations} ({ports}).")
    )
    return tr(
        pattern,
        ports=ports,
        sources=abbreviate(list(map(tr, use.sources)), most),
        destinations=abbreviate(list(map(tr, use.destinations)), most),
    )
