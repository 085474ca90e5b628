"""One endpoint in words: what Kube-OVN gave it and which rows stand for it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ko_tui.catalog import text_for
from ko_tui.i18n import N_, join, tr
from ko_tui.render.lines import BLANK, Line, Piece, Tone, glyphs, padded, table_lines, text_lines, warnings
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.cluster.related_objects import RelatedObject
    from ko_tui.backend.finding import Finding
    from ko_tui.backend.inventory.whois import Owner, Whois, WhoisResult, Whose
    from ko_tui.render.page import Page


_TITLES = {
    "pod": tr("Pod"),
    "attachment": tr("Attachment NIC"),
    "vm": tr("KubeVirt VM"),
    "node": tr("Node"),
    "service": tr("Service"),
    "address": tr("Address"),
}


# The states of a network, the worst first: the sign before the reason, and its tone.
_STATES: dict[str, tuple[str, Tone]] = {
    "critical": ("bad", "bad"),
    "warning": ("warn", "warn"),
    "unknown": ("unknown", "warn"),
    "info": ("dot", "dim"),
    "ok": ("ok", "good"),
    "network.checking": ("ellipsis", "dim"),
    "network.untraced": ("dot", "dim"),
    "network.unrecorded": ("dot", "dim"),
    "connection.old": ("dot", "dim"),
}


def state_piece(state: Finding | None, *, brief: bool = True) -> Piece:
    """Return the sign of a network's state and the reason, which ``brief`` leaves out where all is well."""
    if state is None:
        return "", ""
    name, tone = _STATES.get(state.key) or _STATES[state.severity]
    sign = getattr(glyphs(), name)
    is_obvious = state.key in ("network.well", "network.checking")
    return (sign if brief and is_obvious else f"{sign} {tr(state.title)}"), tone


def state_rank(state: Finding | None) -> tuple[int, str]:
    """Return the sort key of a state: the worst first, then by reason."""
    return (list(_STATES).index(state.severity), state.title) if state is not None else (len(_STATES), "")


def state_lines(rows: Sequence[tuple[Mapping[str, Any], Finding]]) -> list[Line]:
    """Return a table of what is known of endpoints or groups, with the state of their networks."""
    pieces = [state_piece(state) for _, state in rows]
    cells = [[*map(str, facts.values()), words] for (facts, _), (words, _) in zip(rows, pieces, strict=True)]
    headings = [tr(name.upper()) for name in (*(rows[0][0] if rows else ()), "network")]
    return table_lines(headings, cells, tones=(tone for _, tone in pieces))


def endpoint_lines(endpoint: Endpoint, state: Finding | None = None) -> list[Line]:
    """Return the state of its network, then its own facts, as the annotations say them."""
    title = tr(_TITLES.get(endpoint.kind, endpoint.kind))
    lines: list[Line] = [[(f"{title} ", "dim"), (one_line(endpoint.title), "strong")]]
    lines += [[state_piece(state, brief=False)]] if state is not None else []
    lines += warnings([endpoint.traceable] if endpoint.traceable and endpoint.kind != "service" else [], "")
    lines.append(BLANK)
    facts = {
        "VM": endpoint.vm if endpoint.vm != endpoint.name else "",
        "addresses": ", ".join(endpoint.ips),
        "external": ", ".join(endpoint.outside),
        "MAC": endpoint.mac,
        N_("logical port"): endpoint.lsp,
        "switch": endpoint.switch,
        N_("VPC (router)"): endpoint.vpc,
        "gateway": ", ".join(endpoint.gateway.split(",")),
        "subnet": ", ".join(endpoint.cidr.split(",")),
        "VLAN": endpoint.vlan,
        "provider": endpoint.provider if endpoint.kind == "attachment" else "",
        "node": endpoint.node,
        "network": tr("node network (hostNetwork)") if endpoint.host_network else "",
        "state": endpoint.phase + ("" if endpoint.ready or endpoint.kind == "service" else tr(", not ready")),
        "restarts": str(endpoint.restarts) if endpoint.restarts else "",
        "UID": endpoint.uid,
    }
    for name, value in facts.items():
        if value.strip(", "):
            lines.append([(f"{padded(tr(name), 13)} ", "dim"), (one_line(value), "")])
    for number, port in enumerate(endpoint.ports):
        lines.append([(f"{padded('' if number else tr('ports'), 13)} ", "dim"), (one_line(port), "")])
    return lines


def row_lines(title: str, row: Mapping[str, Any]) -> list[Line]:
    """A database row: columns that hold something."""
    lines: list[Line] = [[(title, "dim")]] if title else []
    for column, value in sorted(row.items()):
        if value in (None, "", (), {}, []):
            continue
        if isinstance(value, Mapping):
            shown = ", ".join(f"{k}={v}" for k, v in value.items())
        elif isinstance(value, tuple):
            shown = ", ".join(map(str, value))
        else:
            shown = str(value).lower() if isinstance(value, bool) else str(value)
        lines.append([(f"{column:<16} ", "dim"), (one_line(shown), "")])
    return lines


def related_lines(related: Sequence[RelatedObject], none: str) -> list[Line]:
    """Policies or Services, one a line; ``none`` when there are none."""
    return [
        [(f"{thing.kind} ", "dim"), (one_line(thing.name), "name"), (f"  {one_line(tr(thing.words))}", "")]
        for thing in related
    ] or text_lines(none, tone="dim")


def owner_words(owner: Owner) -> str:
    """Return where an object is, and where packets for its addresses go."""
    behind = tr("{key} ({inner})", key=owner.key, inner=owner.inner) if owner.key else owner.inner
    facts = (
        (tr("for {behind}", behind=behind), owner.inner),
        (tr("subnet {name}", name=owner.subnet), owner.subnet),
        (tr("VPC {name}", name=owner.vpc), owner.vpc),
        (tr("node {name}", name=owner.node), owner.node != owner.thing.name and owner.node),
        (tr("MAC {mac}", mac=owner.mac), owner.mac),
    )
    return join(", ", (words for words, value in facts if value))


def render_whois(result: WhoisResult, query: Whois, page: Page) -> list[Line]:
    """Render ``ko-tui whois``."""
    return whose_lines(result.lookup)


def whose_lines(found: Whose) -> list[Line]:
    """Whose an address is, two lines for each owner; or where an address without an owner is."""
    lines: list[Line] = []
    for owner in found.owners:
        name = one_line(owner.name)
        own = one_line(", ".join(owner.addresses))
        lines.append([(f"{tr(owner.title)} ", ""), (name, "strong"), (f"  {own}", "name")])
        lines += text_lines(owner_words(owner), owner.selects, *owner.rules, tone="dim", indent="  ")
    if lines:
        return lines
    lines = text_lines(text_for(f"owners.state.{found.state}", text=found.text), tone="strong")
    for place in found.places:
        lines += text_lines(
            text_for(f"owners.place.{place.state}", subnet=place.subnet, vpc=place.vpc), indent="  "
        )
    for way in found.exits:
        case = "by_node" if way.by_node else "by_hop" if way.hop else "no_route"
        lines += text_lines(
            text_for(f"owners.exit.{case}", vpc=way.vpc, hop=way.hop, prefix=way.prefix), indent="  "
        )
    return lines


def annotation_lines(notes: Sequence[tuple[str, str]]) -> list[Line]:
    """Annotations with what they mean."""
    lines: list[Line] = [
        [(f"{one_line(key):<16} ", "dim"), (one_line(tr(words)), "")] for key, words in notes
    ]
    return lines or text_lines(tr("No other Kube-OVN annotations."), tone="dim")


def interface_lines(rows: Sequence[Mapping[str, Any]], node: str) -> list[Line]:
    """The interface on the node: what says whether packets can pass, then its counters."""
    if not rows:
        return text_lines(
            tr("No interface on {node} has this port: packets cannot reach it.", node=one_line(node)),
            tone="bad",
        )
    return [line for row in rows for line in _interface(row)]


def _interface(row: Mapping[str, Any]) -> Iterator[Line]:
    ofport = row.get("ofport")
    error = str(row.get("error") or "")
    link = str(row.get("link_state") or "unknown")
    well = not error and isinstance(ofport, int) and ofport > 0
    state = f"ofport {ofport if ofport is not None else 'none'}, link {link}"
    yield [
        (f"{glyphs().ok} ", "good") if well else (f"{glyphs().bad} ", "bad"),
        (one_line(str(row.get("name", ""))), "strong"),
        (f"  {one_line(state)}", "" if link == "up" and well else "warn"),
        (f"  {one_line(str(row.get('type') or 'system'))}", "dim"),
        (f"  MTU {row['mtu']}" if row.get("mtu") else "", "dim"),
    ]
    if error:
        yield [(f"  {one_line(error)}", "bad")]
    counters = row.get("statistics") or {}
    for way, title in (("rx", tr("sent")), ("tx", tr("received"))):
        packets = counters.get(f"{way}_packets")
        octets = counters.get(f"{way}_bytes") or 0
        dropped = counters.get(f"{way}_dropped", 0)
        errors = counters.get(f"{way}_errors", 0)
        words = f", {tr('{count:,} dropped', count=dropped)}" if dropped else ""
        words += f", {tr('{count:,} errors', count=errors)}" if errors else ""
        if packets is not None:
            passed = tr("{packets:,} packets, {octets:,} bytes", packets=packets, octets=octets)
            yield [(f"  {padded(tr(title), 8)} ", "dim"), (passed, ""), (words, "warn")]
