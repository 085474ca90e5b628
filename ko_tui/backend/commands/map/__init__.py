"""``ko-tui map``: VPCs, subnets and gateways as a tree.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
