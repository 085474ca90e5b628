"""Explanations of pasted logs, events and other text that is not a trace or a flow. ``explain.py`` is the entry point.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
