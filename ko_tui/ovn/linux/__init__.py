"""What the network stack of Linux does with a packet, from the output of its tools.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
