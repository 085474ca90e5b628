"""The Pods tab: its list, groups and details, and the lists of policies.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
