"""The list of commands, and the parser that the shell and the ``:`` line share.

May import ``render`` and the layers below it. The list, ``queries``, imports only texts, so the backend can use it.
"""
