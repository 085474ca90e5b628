"""The Textual widgets that screens are built from, and the tables of keys and commands.

To keep a key from repainting more than it changes, use ``SizedText`` for text that follows a cursor, ``Group`` for a
container without a border, ``Panel.set_titles`` for borders, and ``.-focused`` in place of ``:focus-within``.

May import ``render`` and the layers below it.
"""
