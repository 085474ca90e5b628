"""``ko-tui whois``: find the owner of an address or a name.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
