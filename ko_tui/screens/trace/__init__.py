"""The Trace tab: the form, the result, the fork, the history and the repairs.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
