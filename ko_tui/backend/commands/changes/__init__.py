"""``ko-tui changes``: the changes in the logs of the databases, and their effect on connections.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
