"""Services: their backends, and how OVN or a proxy reaches them.

May import ``network`` and the layers below it.
"""
