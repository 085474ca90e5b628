"""``ko-tui tcpdump``: parse its options, and merge the captures of several endpoints.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
