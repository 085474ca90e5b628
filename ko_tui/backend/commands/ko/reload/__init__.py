"""``ko-tui reload``: restart the components of Kube-OVN in order.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
