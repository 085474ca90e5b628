"""Plan a packet from names, and trace one pass through OVN or OpenFlow.

May import ``paths`` and the layers below it.
"""
