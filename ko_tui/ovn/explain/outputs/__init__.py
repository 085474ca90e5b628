"""Explanations of the state that the tools of OVN, Open vSwitch and Linux print. ``explain.py`` is the entry point.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
