"""Nodes: their conditions, chassis, daemons, devices and tunnels."""

from ko_tui.backend.network.nodes import conditions, daemons, devices, registration, tunnels

__all__ = ["conditions", "daemons", "devices", "registration", "tunnels"]
