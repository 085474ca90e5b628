"""Logical and OpenFlow flows, with their owners and packet counts.

May import ``model`` and the layers below it.
"""
