"""Renderers for ``cleanup`` and ``preflight``.

May import ``render`` and the layers below it, but not Textual.
"""
