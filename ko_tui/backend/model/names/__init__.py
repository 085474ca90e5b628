"""Find the objects behind names, addresses and rows.

May import ``model`` and the layers below it.
"""
