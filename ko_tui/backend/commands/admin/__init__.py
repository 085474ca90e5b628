"""The commands about ko-tui itself: its permissions and its leftovers."""
