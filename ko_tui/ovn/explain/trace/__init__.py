"""Explain a logical trace: its stages, the packet after each, and the verdict.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
