"""``ko-tui tuning``: the performance settings and kernel modules of the nodes.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
