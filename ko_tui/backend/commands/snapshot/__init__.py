"""``ko-tui snapshot``: save a cluster and its connections to a file, or show that file.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
