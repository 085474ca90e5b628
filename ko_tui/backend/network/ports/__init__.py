"""Logical ports: their rows, their bindings, their interfaces, and the pods behind them."""

from ko_tui.backend.network.ports import binding, guest, inside, interface, migration, rows

__all__ = ["binding", "guest", "inside", "interface", "migration", "rows"]
