"""Renderers for ``reach``: sources, open ports, and the table of Services.

May import ``render`` and the layers below it, but not Textual.
"""
