"""``ko-tui diagnose``: check the installation and the nodes, and run the pingers.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
