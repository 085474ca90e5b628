"""Faults of a network rebuilt in the lab, with real connections that suffer from them."""
