"""Compare switches and routers with the Vpcs, Subnets, Nodes, gateways and NAT rules that own their rows.

May import ``network`` and the layers below it.
"""
