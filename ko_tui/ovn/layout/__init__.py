"""Where each OVN release has its registers and tables. Only the data files of this package have their numbers.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
