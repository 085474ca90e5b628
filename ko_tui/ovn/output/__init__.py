"""Parsers for the output of the tools of OVN, Open vSwitch and Linux, and of kubectl.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
