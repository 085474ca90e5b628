"""``ko-tui why``: the checks of one pod, VM or other object.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
