"""The syntax of commands: the parser that the shell and the ``:`` line share.

May import ``render`` and the layers below it.
"""
