"""``ko-tui pods``: list and group pods with their network state.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
