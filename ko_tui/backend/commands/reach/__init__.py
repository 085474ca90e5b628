"""``ko-tui reach`` and ``ko-tui test``."""
