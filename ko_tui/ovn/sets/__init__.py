"""Send sets of connections through the logical flows together. ``connections.py`` is the entry point.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
