"""OVSDB files: their schemas, rows, queries and history.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
