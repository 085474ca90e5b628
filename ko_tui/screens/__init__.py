"""The screens of the terminal UI. They handle keys, call the backend in tasks, and fill widgets.

May import ``terminal`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
