"""Renderers for ``explain``: terms, flows and other pasted output.

May import ``render`` and the layers below it, but not Textual.
"""
