"""``ko-tui reach``: which sources can connect to a destination.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
