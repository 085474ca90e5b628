"""Turn results into styled lines, for both the shell and the screens.

May import ``commands`` and the layers below it, but not Textual.
"""
