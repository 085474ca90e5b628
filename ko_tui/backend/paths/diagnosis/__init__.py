"""The hops in and around OVN (``places``), and the rules that name the cause of each.

May import ``paths`` and the layers below it.
"""
