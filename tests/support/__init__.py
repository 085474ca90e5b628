"""Helpers, data and fixtures that several test modules share."""
