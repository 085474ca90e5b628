"""Objects that a command creates for the duration of a run, and their removal.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
