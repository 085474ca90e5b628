"""Compare policies, security groups, and the ACLs of subnets and nodes with their rows.

May import ``network`` and the layers below it.
"""
