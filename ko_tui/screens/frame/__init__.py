"""What all screens share. ``base.py`` puts the parts together.

May import ``screens`` and the layers below it, but not the steps of a query that pyproject.toml lists.
"""
