"""Packets traced through saved logical flows, as ovn-trace would trace them.

``Simulator(database)`` holds a southbound database ready for many traces; ``simulate`` makes one trace.
"""

from __future__ import annotations

from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulation, Simulator, simulate

__all__ = ["Simulation", "SimulationOptions", "Simulator", "simulate"]
