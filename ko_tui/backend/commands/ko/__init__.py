"""The commands of ``kubectl ko``, except ``trace``.

May import ``commands`` in the order that pyproject.toml sets, and the layers below them.
"""
