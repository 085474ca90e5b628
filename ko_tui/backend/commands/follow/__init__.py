"""``ko-tui follow``: count real packets along a path, and find the cause of a loss.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
