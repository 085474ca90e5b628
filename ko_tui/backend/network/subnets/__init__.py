"""Subnets and Vpcs."""
