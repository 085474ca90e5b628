"""Renderers for a trace: its verdict, path, stages, rivals and fork.

May import ``render`` and the layers below it, but not Textual.
"""
