"""The parts of the app that outlive a screen.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
