"""``ko-tui nb restore``: its plan, and steps that can be resumed or undone.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
