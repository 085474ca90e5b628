"""The Trace tab: the form, the result and the fork.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
