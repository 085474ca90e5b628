"""The Flows tab: datapaths, logical flows, OpenFlow and explanations.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
