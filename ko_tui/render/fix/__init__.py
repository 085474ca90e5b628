"""Renderers for ``fix``: repairs and their edits.

May import ``render`` and the layers below it, but not Textual.
"""
