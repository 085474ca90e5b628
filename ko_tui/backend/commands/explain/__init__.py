"""The command ``explain``: the output of OVN's tools, a match or an action in plain language.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
