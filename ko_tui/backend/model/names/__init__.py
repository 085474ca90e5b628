"""Find the objects behind names, addresses and rows."""
