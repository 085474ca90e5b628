"""Send sets of connections through the logical flows together. ``connections.py`` is the entry point.

The sets are binary decision diagrams. This is a second implementation of the actions in ``ovn/simulate``, and tests
compare the two. An action that it lacks gives an unknown ending: simulate those connections one by one.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
