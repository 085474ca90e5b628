"""Read a saved cluster.

May import ``access`` and the layers below it.
"""
