"""Describe the transactions of OVN's databases as changes to objects.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
