"""``ko-tui nb`` and ``sb``: status, backup, kick and restore.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
