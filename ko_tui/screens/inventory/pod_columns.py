"""The columns of the Pods screen."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ko_tui.i18n import N_, plural, tr
from ko_tui.render.columns import Column, node_column
from ko_tui.render.endpoint import state_piece, state_rank
from ko_tui.render.lines import Tone, glyphs
from ko_tui.screens.inventory.pod_filter import KIND_CELLS

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.finding import Finding

TITLE = tr("Pods, nodes and Services")
_WELL = frozenset({"Running", "Ready", "Succeeded", "Completed", ""})


def _phase(endpoint: Endpoint) -> str:
    if endpoint.kind == "service":
        return ""
    if endpoint.kind in ("pod", "vm") and endpoint.phase == "Running" and not endpoint.ready:
        return "NotReady"
    return endpoint.phase


def _phase_tone(endpoint: Endpoint) -> Tone:
    return "dim" if _phase(endpoint) in _WELL else "warn"


def _ended(endpoint: Endpoint) -> str:
    """Return why a pod has no network to judge, if it has ended: STATE may have no room."""
    return f"{glyphs().dot} {endpoint.phase}" if endpoint.phase in ("Succeeded", "Failed") else ""


def _address_key(endpoint: Endpoint) -> tuple[int, int]:
    try:
        address = ipaddress.ip_address(endpoint.ips[0])
    except (IndexError, ValueError):
        return (9, 0)
    return (address.version, int(address))


def _name(endpoint: Endpoint) -> str:
    """Return the name; that of a Service differs from a pod's also where KIND has no room."""
    return f"svc/{endpoint.short_name}" if endpoint.kind == "service" else endpoint.short_name


def _name_tone(endpoint: Endpoint) -> Tone:
    return "dim" if endpoint.traceable and endpoint.kind != "service" else ""


def problem_count(states: Mapping[str, Finding]) -> str:
    """Return how many endpoints have a problem, and the key that lists them first; "" for none."""
    count = sum(state.severity in ("critical", "warning") for state in states.values())
    return (
        plural(count, "{count:,} problem: ! lists it first", "{count:,} problems: ! lists them first")
        if count
        else ""
    )


def usual_columns(states: Mapping[str, Finding]) -> list[Column[Endpoint]]:
    """Return the columns; ``states`` are those of the networks, by the keys of the endpoints."""
    return [
        Column(N_("KIND"), lambda e: KIND_CELLS.get(e.kind, e.kind), "dim", 4, 4, rank=2),
        Column(N_("NAMESPACE"), lambda e: e.namespace, "dim", 11, 24),
        Column(N_("NAME"), lambda e: e.short_name, _name_tone, 23, 52, middle=True, shown=_name),
        Column(
            N_("IP"),
            lambda e: ", ".join((*e.ips, *e.outside)),
            "name",
            15,
            39,
            key=_address_key,
            shown=lambda e: e.ips[0] if e.ips else "",
        ),
        Column(
            N_("NETWORK"),
            lambda e: state_piece(states.get(e.key))[0],
            lambda e: state_piece(states.get(e.key))[1] or "dim",
            12,
            60,
            is_answer=True,
            shown=lambda e: state_piece(states.get(e.key))[0] or _ended(e),
            key=lambda e: state_rank(states.get(e.key)),
        ),
        node_column(lambda e: e.node, rank=3),
        Column(N_("STATE"), _phase, _phase_tone, 9, 12, rank=1),
        Column(N_("SWITCH"), lambda e: e.switch, "", 11, 24, rank=6),
        Column(N_("VPC"), lambda e: e.vpc, "", 11, 20, rank=7),
        Column(N_("PORTS"), lambda e: ", ".join(e.ports), "dim", 8, 40, rank=8),
    ]


def more_columns() -> list[Column[Endpoint]]:
    """Return the columns that are shown only when they are chosen."""
    return [
        Column(N_("MAC"), lambda e: e.mac, "dim", 17, 17, is_id=True),
        Column(N_("LSP"), lambda e: e.lsp, "dim", 12, 40, middle=True),
        Column(N_("CIDR"), lambda e: e.cidr, "dim", 12, 40),
        Column(N_("GATEWAY"), lambda e: e.gateway, "dim", 12, 40),
        Column(N_("VLAN"), lambda e: e.vlan, "dim", 4, 6),
        Column(N_("RESTARTS"), lambda e: str(e.restarts or ""), "warn", 8, 8, key=lambda e: e.restarts),
        Column(N_("WORKLOAD"), lambda e: e.workload, "dim", 8, 40),
        Column(N_("UID"), lambda e: e.uid, "dim", 8, 36, is_id=True),
    ]
