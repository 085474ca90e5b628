"""Subnets and their addresses."""
