"""The provider that finds terms of OVN and cluster objects in the command palette."""

from __future__ import annotations

import asyncio
from functools import partial

from textual.command import Hit, Hits, Provider
from textual.content import Content

from ko_tui.backend.commands.explain.terms import is_term
from ko_tui.backend.commands.whois.owners import Owner
from ko_tui.backend.commands.whois.query import WhoisResult, whois
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.errors import KoError
from ko_tui.ovn.explain.glossary import term_names
from ko_tui.render.whois import owner_details, whois_lines
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.help import palette_rows
from ko_tui.screens.frame.named_objects import open_owner
from ko_tui.texts.i18n import tr

MIN_QUERY_LENGTH = 3
MAX_OBJECTS = 30
MAX_TERMS = 6


class ObjectSearch(Provider):
    """Finds terms of OVN, and objects by name or address."""

    async def search(self, query: str) -> Hits:
        """Yield the matching terms and objects, then a search of all flows."""
        screen = self.screen
        if not isinstance(screen, BaseScreen) or screen.ko.dashboard or len(query) < MIN_QUERY_LENGTH:
            return
        is_command = any(query.lower() in row.title.lower() for row in palette_rows(screen))
        for name in _matching_terms(query):
            score = 2.0 if name == query and not is_command else 0.02
            yield Hit(
                score, Content(tr("Explain {term}", term=name)), partial(screen.inspector.take_explain, name)
            )
        result = await asyncio.to_thread(_look_up, screen, query)
        for owner in result.owners[:MAX_OBJECTS]:
            title = Content(f"{tr(owner.title)} {owner.name}  {', '.join(owner.addresses)}".rstrip())
            yield Hit(1.0, title, partial(_open, screen, owner), help=tr(owner_details(owner)) or None)
        if result.subnets or result.exits:
            title = Content("  ".join(text for line in whois_lines(result) for text, _ in line))
            yield Hit(0.5, title, partial(screen.run_line, f"whois {query}"))
        # If the query matches a command, the user probably wants that.
        if not is_command:
            title = Content(tr("Search all flows for {text}", text=query))
            yield Hit(0.01, title, partial(screen.navigator.begin_visit, "flows", f"/{query}"))


def _matching_terms(query: str) -> list[str]:
    return [query] if is_term(query) else [name for name in term_names() if query in name][:MAX_TERMS]


def _look_up(screen: BaseScreen, text: str) -> WhoisResult:
    try:
        return whois(screen.ko.session_holder.session(), text)
    except KoError:  # the screen behind the palette shows the same error
        return WhoisResult(text, (), ok=None)


def _open(screen: BaseScreen, owner: Owner) -> None:
    """Show a policy, pod, node or Service in its list, and anything else in its view."""
    if owner.ref.kind in POLICY_KINDS:
        screen.navigator.begin_visit("sg" if owner.ref.kind == "SecurityGroup" else "netpol", owner.ref.name)
    elif owner.key and not owner.inner:  # a secondary NIC is found by its address: the list shortens its name
        screen.navigator.begin_visit("pods", owner.addresses[0] if owner.ref.detail else owner.key)
    else:
        open_owner(screen, owner)
