"""Everything between a cluster and the result of a command, in five layers. It has no user interface.

May import ``ovn`` and the layers below it, but not Textual or Rich.
"""
