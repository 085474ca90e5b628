"""The subjects of a network, each with its checks and problems.

May import ``model`` and the layers below it.
"""
