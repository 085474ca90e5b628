"""A simulator of ovn-trace: it traces packets through saved logical flows. Start with ``simulator.Simulator``.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
