"""``ko-tui log``: collect the logs and the state of the nodes into an archive.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
