"""ko-tui: a keyboard-driven flow explorer for Kube-OVN clusters.

May import ``cli`` and the layers below it. docs/architecture.md shows their order.
"""

__version__ = "0.6.0"

JSON_SCHEMA = 8
"""The value of ``schema`` in JSON. It grows when a key is removed or changes its meaning."""
