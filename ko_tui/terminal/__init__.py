"""The terminal driver: key input, output of changed cells, and the clipboard.

May import ``widgets`` and the layers below it.
"""
