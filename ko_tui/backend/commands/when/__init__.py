"""``ko-tui when``: replay the logs of the databases to find the change that broke a connection.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
