"""``ko-tui trace``: its options, the DNS lookup, the probe, and its reports.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
