"""The columns of the Pods screen."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ko_tui.i18n import N_
from ko_tui.render.columns import Column, node_column
from ko_tui.render.endpoint import state_piece, state_rank
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Piece, Tone
from ko_tui.screens.pods.filter import SHORT_KINDS

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.model.finding import Finding

_HEALTHY_PHASES = frozenset({"Running", "Ready", "Succeeded", "Completed", ""})
_AFTER_ALL_ADDRESSES = (9, 0)


def default_columns(states: Mapping[str, Finding]) -> list[Column[Endpoint]]:
    """Return the columns that are shown if they fit. ``states`` are the network states by endpoint key."""

    def state(row: Endpoint) -> Piece:
        return state_piece(states.get(row.key))

    return [
        Column(N_("KIND"), lambda row: SHORT_KINDS.get(row.kind, row.kind), "dim", 4, 4, rank=2),
        Column(N_("NAMESPACE"), lambda row: row.namespace, "dim", 11, 24),
        Column(N_("NAME"), lambda row: row.short_name, _name_tone, 23, 52, middle=True, shown=_name),
        Column(
            N_("IP"),
            lambda row: ", ".join((*row.ips, *row.outside)),
            "name",
            15,
            39,
            key=_address_key,
            shown=lambda row: row.ips[0] if row.ips else "",
        ),
        Column(
            N_("NETWORK"),
            lambda row: state(row)[0],
            lambda row: state(row)[1] or "dim",
            12,
            60,
            is_answer=True,
            shown=lambda row: state(row)[0] or _final_phase(row),
            key=lambda row: state_rank(states.get(row.key)),
        ),
        node_column(lambda row: row.node, rank=3),
        Column(N_("STATE"), _phase, _phase_tone, 9, 12, rank=1),
        Column(N_("SWITCH"), lambda row: row.switch, "", 11, 24, rank=6),
        Column(N_("VPC"), lambda row: row.vpc, "", 11, 20, rank=7),
        Column(N_("PORTS"), lambda row: ", ".join(row.ports), "dim", 8, 40, rank=8),
    ]


def optional_columns() -> list[Column[Endpoint]]:
    """Return the columns that are shown only if they are chosen."""
    return [
        Column(N_("MAC"), lambda row: row.mac, "dim", 17, 17, is_id=True),
        Column(N_("LSP"), lambda row: row.lsp, "dim", 12, 40, middle=True),
        Column(N_("CIDR"), lambda row: row.cidr, "dim", 12, 40),
        Column(N_("GATEWAY"), lambda row: row.gateway, "dim", 12, 40),
        Column(N_("VLAN"), lambda row: row.vlan, "dim", 4, 6),
        Column(
            N_("RESTARTS"), lambda row: str(row.restarts or ""), "warn", 8, 8, key=lambda row: row.restarts
        ),
        Column(N_("WORKLOAD"), lambda row: row.workload, "dim", 8, 40),
        Column(N_("UID"), lambda row: row.uid, "dim", 8, 36, is_id=True),
    ]


def _phase(endpoint: Endpoint) -> str:
    if endpoint.kind == "service":
        return ""
    if endpoint.kind in ("pod", "vm") and endpoint.phase == "Running" and not endpoint.ready:
        return "NotReady"
    return endpoint.phase


def _phase_tone(endpoint: Endpoint) -> Tone:
    return "dim" if _phase(endpoint) in _HEALTHY_PHASES else "warn"


def _final_phase(endpoint: Endpoint) -> str:
    """Return the phase of a pod that has ended. It explains an empty NETWORK cell where STATE does not fit."""
    return f"{glyphs().dot} {endpoint.phase}" if endpoint.phase in ("Succeeded", "Failed") else ""


def _address_key(endpoint: Endpoint) -> tuple[int, int]:
    try:
        address = ipaddress.ip_address(endpoint.ips[0])
    except (IndexError, ValueError):
        return _AFTER_ALL_ADDRESSES
    return (address.version, int(address))


def _name(endpoint: Endpoint) -> str:
    """Return the name, with a prefix for a Service because KIND may not fit."""
    return f"svc/{endpoint.short_name}" if endpoint.kind == "service" else endpoint.short_name


def _name_tone(endpoint: Endpoint) -> Tone:
    return "dim" if endpoint.why_untraceable and endpoint.kind != "service" else ""
