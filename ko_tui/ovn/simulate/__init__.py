"""A simulator of ovn-trace: it traces packets through saved logical flows. Start with ``simulator.Simulator``."""
