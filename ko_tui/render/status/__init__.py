"""Renderers for ``ko-tui status`` and the parts of the Status screen.

May import ``render`` and the layers below it, but not Textual.
"""
