"""Read tables, command outputs and objects into typed values.

May import ``model`` and the layers below it.
"""
