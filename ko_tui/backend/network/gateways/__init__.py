"""The ways out of a subnet: routers, gateway nodes and pods, BFD and BGP.

May import ``network`` and the layers below it.
"""
