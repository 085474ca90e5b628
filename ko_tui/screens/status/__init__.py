"""The Status tab and dashboard, with the lists of drops and changes.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
