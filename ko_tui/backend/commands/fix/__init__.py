"""``ko-tui fix``: propose edits of objects, and test each on a copy of the databases.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
