"""Measure what the tests catch: ``make mutations``."""
