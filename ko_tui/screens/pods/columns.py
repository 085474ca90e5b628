"""The columns of the Pods screen."""

import ipaddress
from collections.abc import Mapping, Sequence
from dataclasses import replace  # noqa: TID251  # msgspec is loaded after the first paint

from ko_tui.backend.commands.pod_states.cell_titles import CELL_TITLES
from ko_tui.render.columns import Column, node_column
from ko_tui.render.endpoint import state_piece, state_rank
from ko_tui.render.lines import Piece, Tone
from ko_tui.screens.pods.filter import SHORT_KINDS
from ko_tui.texts.i18n import N_
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.commands.pod_states.cells import PodCells
lazy from ko_tui.backend.model.finding import Finding
lazy from ko_tui.render.pod_cells import cell_piece, cell_rank

_HEALTHY_PHASES = frozenset({"Running", "Ready", "Succeeded", "Completed", ""})
_AFTER_ALL_ADDRESSES = (9, 0)
_WIDE = 110
_CELL_WIDTHS = (5, 7, 4, 4, 14)
_NARROW_NODE = 8
_STATE_WIDTH = 16
_SHOWN_BY_GROUPS = {
    "node": ("NODE",),
    "namespace": ("NAMESPACE",),
    "workload": ("NAMESPACE",),
    "subnet": ("SUBNET", "VPC"),
}


def default_columns(states: Mapping[str, PodCells]) -> list[Column[Endpoint]]:
    """Return the columns that are shown if they fit. ``states`` are the cells by endpoint key."""

    def state(row: Endpoint) -> Finding | None:
        return states[key].state if (key := row.key) in states else None

    def problem(row: Endpoint) -> str:
        """Return what the filter searches. A note such as "not checked: API server" would match too often."""
        cells = states.get(row.key)
        return state_piece(cells.state)[0] if cells and cells.is_marked else ""

    return [
        Column(N_("KIND"), lambda row: SHORT_KINDS.get(row.kind, row.kind), "dim", 4, 4, rank=9),
        Column(N_("NAMESPACE"), lambda row: row.namespace, "dim", 11, 24),
        Column(N_("NAME"), lambda row: row.short_name, _name_tone, 16, 44, middle=True, shown=_name),
        Column(
            N_("IP"),
            lambda row: ", ".join((*row.ips, *row.outside)),
            "name",
            12,
            39,
            key=_address_key,
            shown=lambda row: row.ips[0] if row.ips else "",
        ),
        node_column(lambda row: row.node, rank=0),
        *(_cell_column(states, name) for name in CELL_TITLES),
        Column(N_("STATE"), problem, key=lambda row: state_rank(state(row))),
        Column(N_("SUBNET"), lambda row: row.switch, "", 11, 24, rank=3),
        Column(N_("VPC"), lambda row: row.vpc, "", 11, 20, rank=4),
    ]


def cell_of(state: PodCells | None, name: str) -> Piece:
    """Return the short form of a cell; it is empty for a row without cells."""
    if state is None or not state.cells:
        return "", ""
    return cell_piece(state, name)


def _cell_column(states: Mapping[str, PodCells], name: str) -> Column[Endpoint]:
    def rank(row: Endpoint) -> int:
        return cell_rank(states.get(row.key), name)

    def policies(row: Endpoint) -> str:
        state = states.get(row.key)
        return " ".join(item.name for item in state.cells[name].policies) if state and state.cells else ""

    if name == "policy":
        return Column(CELL_TITLES[name], policies, rank=1, key=rank)
    return Column(CELL_TITLES[name], lambda row: cell_of(states.get(row.key), name)[0], key=rank, is_id=True)


def sized_columns(
    columns: Sequence[Column[Endpoint]], by: str, width: int, *, is_custom: bool
) -> list[Column[Endpoint]]:
    """Return the columns for a layout. Cells and the state have fixed widths, and what the groups show has none.

    A narrow table has cells only if its columns are chosen by the user.
    """
    has_cells = is_custom or width >= _WIDE
    sizes = {title: size * has_cells for title, size in zip(CELL_TITLES.values(), _CELL_WIDTHS, strict=True)}
    sizes["STATE"] = max(_STATE_WIDTH, (width - _WIDE) * 2 // 3)
    sizes |= dict.fromkeys(() if is_custom else _SHOWN_BY_GROUPS.get(by, ()), 0)
    return [
        _fixed(column, sizes[column.title]) if column.title in sizes else _scaled(column, width)
        for column in columns
    ]


def _scaled(column: Column[Endpoint], width: int) -> Column[Endpoint]:
    """Return a column with limits that give the spare room to the names of pods before those of nodes."""
    if column.title == "NAME" and width >= _WIDE:
        return replace(column, least=width // 5)
    if column.is_host and width < _WIDE:
        return replace(column, least=_NARROW_NODE, most=max(_NARROW_NODE, width // 7))
    return replace(column, most=max(column.least, width // 7)) if column.is_host else column


def _fixed(column: Column[Endpoint], size: int) -> Column[Endpoint]:
    return replace(column, least=size, most=size, shown=lambda _row: " " * size)


def optional_columns() -> list[Column[Endpoint]]:
    """Return the columns that are shown only if they are chosen."""
    return [
        Column(N_("PHASE"), phase_of, _phase_tone, 9, 12),
        Column(N_("PORTS"), lambda row: ", ".join(row.ports), "dim", 8, 24),
        Column(N_("MAC"), lambda row: row.mac, "dim", 17, 17, is_id=True),
        Column(N_("LSP"), lambda row: row.lsp, "dim", 12, 40, middle=True),
        Column(N_("CIDR"), lambda row: row.cidr, "dim", 12, 40),
        Column(N_("GATEWAY-IP"), lambda row: row.gateway, "dim", 12, 40),
        Column(N_("VLAN"), lambda row: row.vlan, "dim", 4, 6),
        Column(
            N_("RESTARTS"), lambda row: str(row.restarts or ""), "warn", 8, 8, key=lambda row: row.restarts
        ),
        Column(N_("WORKLOAD"), lambda row: row.workload, "dim", 8, 40),
        Column(N_("UID"), lambda row: row.uid, "dim", 8, 36, is_id=True),
    ]


def phase_of(endpoint: Endpoint) -> str:
    """Return the phase of a pod or the condition of a node, as kubectl shows it; "" for a Service."""
    if endpoint.kind == "service":
        return ""
    if endpoint.kind in ("pod", "vm") and endpoint.phase == "Running" and not endpoint.ready:
        return "NotReady"
    return endpoint.phase


def _phase_tone(endpoint: Endpoint) -> Tone:
    return "dim" if phase_of(endpoint) in _HEALTHY_PHASES else "warn"


def _address_key(endpoint: Endpoint) -> tuple[int, int]:
    try:
        address = ipaddress.ip_address(endpoint.ips[0])
    except IndexError, ValueError:
        return _AFTER_ALL_ADDRESSES
    return (address.version, int(address))


def _name(endpoint: Endpoint) -> str:
    """Return the name, with a prefix for a Service or node because KIND may not fit."""
    if endpoint.kind == "node":
        return endpoint.display_key
    return f"svc/{endpoint.short_name}" if endpoint.kind == "service" else endpoint.short_name


def _name_tone(endpoint: Endpoint) -> Tone:
    return "dim" if endpoint.why_untraceable and endpoint.kind != "service" else ""
