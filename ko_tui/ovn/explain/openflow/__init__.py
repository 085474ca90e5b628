"""Explain OpenFlow tables, flows and datapath actions in the terms of OVN.

May import ``ovn`` in the order that pyproject.toml sets, ``errors``, ``texts`` and ``util``.
"""
