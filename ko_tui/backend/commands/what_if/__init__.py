"""``ko-tui what-if``: apply a change to a copy of the databases, and compare the connections.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
