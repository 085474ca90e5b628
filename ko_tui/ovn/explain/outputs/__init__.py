"""Explanations of the state that the tools of OVN, Open vSwitch and Linux print. ``outputs.py`` is the entry point."""
