"""Render one endpoint: the state of its network, what Kube-OVN gave it, and its interface."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ko_tui.render.folding import packed
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, padded, text_lines, warnings
from ko_tui.render.status.signs import RANKS, sign
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.commands.pod_states.row_state import PARTLY_CHECKED, RowState, row_state
lazy from ko_tui.backend.model.finding import Finding
lazy from ko_tui.backend.network.services.related_objects import RelatedObject

_KIND_TITLES = {
    "pod": N_("Pod"),
    "attachment": N_("Attachment NIC"),
    "vm": N_("KubeVirt VM"),
    "node": N_("Node"),
    "service": N_("Service"),
    "address": N_("Address"),
}


def state_piece(state: Finding | None) -> Piece:
    """Return the sign of a network's state and its reason."""
    if state is None:
        return "", ""
    shown = row_state(state)
    glyph, tone = sign("info" if shown in PARTLY_CHECKED else state.severity)
    if shown is RowState.CHECKING:
        glyph = glyphs().ellipsis
    return f"{glyph} {state.title}", tone


def state_rank(state: Finding | None) -> tuple[int, str]:
    """Return the sort key of a state: the worst first, then by reason."""
    if state is None:
        return len(RANKS), ""
    return RANKS.get(state.severity, RANKS["ok"]), state.title


def endpoint_title(endpoint: Endpoint) -> str:
    """Return the kind and the name of an endpoint."""
    return f"{tr(_KIND_TITLES.get(endpoint.kind, endpoint.kind))} {endpoint.title}"


def endpoint_lines(endpoint: Endpoint, width: int) -> list[Line]:
    """Return the addresses of an endpoint and its place in the network, in as few rows of ``width`` cells as fit."""
    is_ready = endpoint.ready or endpoint.kind in ("service", "address")
    facts = (
        ("IP", ", ".join(endpoint.ips)),
        (tr("external"), ", ".join(endpoint.outside)),
        ("MAC", endpoint.mac),
        (tr("OVN port"), endpoint.lsp),
        (tr("node"), endpoint.node if endpoint.kind != "node" else ""),
        (tr("subnet"), endpoint.switch),
        ("CIDR", endpoint.cidr.replace(",", ", ")),
        (tr("gateway"), endpoint.gateway.replace(",", ", ")),
        ("VPC", endpoint.vpc),
        ("VLAN", endpoint.vlan),
        ("VM", endpoint.vm if endpoint.vm != endpoint.name else ""),
        ("provider", endpoint.provider if endpoint.kind == "attachment" else ""),
        (tr("ports"), ", ".join(endpoint.ports)),
        (tr("state"), endpoint.phase if is_ready else endpoint.phase + tr(", not ready")),
        (tr("restarts"), str(endpoint.restarts or "")),
    )
    pairs: list[Line] = [
        [(f"{label} ", "dim"), (one_line(value), "")] for label, value in facts if value.strip(", ")
    ]
    is_silent = endpoint.why_untraceable and endpoint.kind not in ("service", "address")
    return [*(warnings([endpoint.why_untraceable], "") if is_silent else ()), *packed(pairs, width)]


def labelled(label: str, lines: Sequence[Line]) -> list[Line]:
    """Return lines in a column to the right of a label."""
    return [[(f"{padded('' if index else label, 10)}  ", "dim"), *line] for index, line in enumerate(lines)]


def related_lines(related: Sequence[RelatedObject]) -> list[Line]:
    """Return a line for each policy, Service or backend."""
    return [
        [(f"{item.kind} ", "dim"), (one_line(item.name), "name"), (f"  {one_line(item.words)}", "")]
        for item in related
    ]


def interface_lines(interfaces: Sequence[Mapping[str, Any]], node: str) -> list[Line]:
    """Return the state and the counters of each Interface row that a port has on its node."""
    if not interfaces:
        text = tr("No OVS interface on {node} has the iface-id of this port.", node=one_line(node))
        return text_lines(text, tone="warn")
    lines: list[Line] = []
    for interface in interfaces:
        lines.append(_interface_state(interface))
        if error := interface.get("error"):
            lines.append([(f"  {one_line(str(error))}", "bad")])
        lines += _counter_lines(interface.get("statistics") or {})
    return lines


def _interface_state(interface: Mapping[str, Any]) -> Line:
    ofport = interface.get("ofport")
    link = str(interface.get("link_state") or "unknown")
    works = not interface.get("error") and isinstance(ofport, int) and ofport > 0
    state = f"ofport {'none' if ofport is None else ofport}, link {link}"
    glyph, tone = sign("ok" if works else "critical")
    return [
        (f"{glyph} ", tone),
        (one_line(str(interface.get("name", ""))), "strong"),
        (f"  {one_line(state)}", "" if works and link == "up" else "warn"),
        (f"  {one_line(str(interface.get('type') or 'system'))}", "dim"),
        (f"  MTU {interface['mtu']}" if interface.get("mtu") else "", "dim"),
    ]


def _counter_lines(counters: Mapping[str, Any]) -> Iterator[Line]:
    # The counters are those of the switch, which receives (rx) what the pod sends.
    for direction, label in (("rx", tr("sent")), ("tx", tr("received"))):
        packets = counters.get(f"{direction}_packets")
        if packets is None:
            continue
        traffic = tr(
            "{packets:,} packets, {octets:,} bytes",
            packets=packets,
            octets=counters.get(f"{direction}_bytes") or 0,
        )
        losses = ""
        if dropped := counters.get(f"{direction}_dropped"):
            losses += ", " + tr("{count:,} dropped", count=dropped)
        if errors := counters.get(f"{direction}_errors"):
            losses += ", " + tr("{count:,} errors", count=errors)
        yield [(f"  {padded(label, 8)} ", "dim"), (traffic, ""), (losses, "warn")]
