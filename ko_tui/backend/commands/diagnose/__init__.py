"""``ko-tui diagnose``."""
