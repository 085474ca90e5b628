"""``ko-tui reach``."""
