"""Capture and decode real packets, for ``tcpdump`` and ``follow``.

May import ``model`` and the layers below it.
"""
