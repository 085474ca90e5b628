"""The commands about ko-tui itself: its permissions and its leftovers.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
