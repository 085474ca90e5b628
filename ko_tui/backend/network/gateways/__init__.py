"""Gateways and NAT rules."""
