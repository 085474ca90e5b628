"""Capture and decode real packets, for ``tcpdump`` and ``follow``."""
