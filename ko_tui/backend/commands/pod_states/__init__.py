"""The state of a pod's network, as both ``pods`` and ``why`` report it.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
