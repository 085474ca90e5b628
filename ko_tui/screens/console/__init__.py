"""The Console screen, which runs the tools of OVN and Open vSwitch.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
