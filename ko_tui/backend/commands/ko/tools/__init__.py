"""``ko-tui nbctl``, ``vsctl`` and the other tools of OVN and Open vSwitch.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
