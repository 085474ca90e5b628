"""``ko-tui trace``."""
