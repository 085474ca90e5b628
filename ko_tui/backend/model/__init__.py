"""One state of a cluster: its typed objects and rows, and how they are read.

May import ``access`` and the layers below it.
"""
