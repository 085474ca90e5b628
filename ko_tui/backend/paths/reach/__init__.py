"""Evaluate many connections at once.

May import ``paths`` and the layers below it.
"""
