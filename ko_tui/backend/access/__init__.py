"""Get data from a live or saved cluster. This layer judges nothing.

May import ``ovn`` and the layers below it.
"""
