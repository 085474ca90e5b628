"""Subnets and their addresses.

May import ``network`` and the layers below it.
"""
