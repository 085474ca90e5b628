"""The ``:`` line."""
