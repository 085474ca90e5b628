"""Evaluate many connections at once, and compare them between two states.

May import ``paths`` and the layers below it.
"""
