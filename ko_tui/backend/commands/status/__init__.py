"""The health of a cluster: ``collect.py`` reads it, ``rules.py`` finds its problems, ``diagnose.py`` checks more.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
