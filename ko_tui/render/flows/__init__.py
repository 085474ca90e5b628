"""Renderers for the tables and rules of the Flows screen.

May import ``render`` and the layers below it, but not Textual.
"""
