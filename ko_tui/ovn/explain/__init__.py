"""Plain-language explanations of OVN's flows, traces, state and history.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
