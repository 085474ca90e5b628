"""The queries. Each chooses subjects or connections, and returns a result.

May import ``paths`` and the layers below it.
"""
