"""The Textual widgets that screens are built from, and the tables of keys and commands.

May import ``render`` and the layers below it.
"""
