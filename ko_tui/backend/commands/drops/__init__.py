"""``ko-tui drops``: the drop counters of the nodes, each with its rule.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
