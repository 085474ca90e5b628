"""The capture screen: its form and its list of packets.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
