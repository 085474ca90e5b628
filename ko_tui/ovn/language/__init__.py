"""The lexer, parsers and syntax trees of OVN's matches and actions.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
