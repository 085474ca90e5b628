"""Renderers for the commands of ``kubectl ko``.

May import ``render`` and the layers below it, but not Textual.
"""
