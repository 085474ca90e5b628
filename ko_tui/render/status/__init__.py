"""Renderers for ``ko-tui status`` and the parts of the Status screen."""
