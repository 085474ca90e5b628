"""Send sets of connections through the logical flows together. ``connections.py`` is the entry point."""
