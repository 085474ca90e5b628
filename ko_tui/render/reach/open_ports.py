"""Render all that is open to or from an endpoint."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.reach.openings import UNKNOWN_STATES, Opening, OpenPorts
from ko_tui.render.lines import BLANK, Line, Piece, text_lines
from ko_tui.render.outcome import outcome_piece
from ko_tui.render.port_ranges import ALL_PORTS_SCOPE, ports_text
from ko_tui.texts.i18n import N_, abbreviate, join, tr

MAX_PEERS = 6
_REASONS = {
    "partly": N_("Only some source ports or ECMP next hops work."),
    "no_reply": N_("The request arrives, but the reply does not."),
    "leaves": N_("The path continues outside OVN."),
    "unbound": N_("A logical port is missing, or not bound to a node."),
    "unenforced": N_("A NetworkPolicy applies that OVN does not enforce."),
    "undecided": N_("Rules of equal priority disagree, or a flow could not be evaluated."),
}


def opening_state(opening: Opening) -> Piece:
    """Return a sign and a word. There is no tick, because no node was queried."""
    works = None if opening.state in UNKNOWN_STATES else opening.state == "allowed"
    return outcome_piece(Outcome.of(works))


def opening_reason(opening: Opening) -> str:
    return tr(_REASONS[opening.state]) if opening.state in _REASONS else ""


def opening_ports(opening: Opening) -> str:
    """Return ``TCP 80``, with the IP family if the other one differs."""
    family = opening.ports[0].family
    return f"IPv{family}: {ports_text(opening.ports)}" if family else ports_text(opening.ports)


def peers_text(peers: Sequence[str], most: int = MAX_PEERS) -> str:
    return abbreviate(list(map(tr, peers)), most)


def open_ports_title(result: OpenPorts) -> str:
    if result.direction == "egress":
        return tr("Connections that OVN allows from {name}", name=result.endpoint)
    return tr("Connections that OVN allows to {name}", name=result.endpoint)


def open_ports_scope(result: OpenPorts) -> str:
    """Return what was evaluated."""
    if result.direction == "egress":
        peers = tr("A Service is listed if one endpoint is allowed.")
    else:
        peers = tr("Covers its own IPs, and external clients via a node.")
    return join(" ", (tr(ALL_PORTS_SCOPE), peers, tr("Nodes were not checked.")))


def open_ports_lines(result: OpenPorts, *, lists_all: bool) -> list[Line]:
    """Return a line for each combination of ports, below its state."""
    lines = text_lines(open_ports_title(result), tone="strong")
    pattern = N_("{ports} to {peers}") if result.direction == "egress" else N_("{ports} from {peers}")
    if all(opening.state not in ("allowed", "partly") for opening in result.openings):
        lines += text_lines(tr("none") if result.is_known else tr("none confirmed"), indent="  ")
    for _, alike in groupby(result.openings, lambda opening: opening.state):
        openings = list(alike)
        if reason := opening_reason(openings[0]):
            lines += [BLANK, [opening_state(openings[0]), (f"  {reason}", "")]]
        for opening in openings:
            peers = peers_text(opening.peers, len(opening.peers) if lists_all else MAX_PEERS)
            lines += text_lines(tr(pattern, ports=opening_ports(opening), peers=peers), indent="  ")
    return [*lines, BLANK, *text_lines(open_ports_scope(result), tone="dim")]
