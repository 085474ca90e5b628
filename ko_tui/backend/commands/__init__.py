"""The queries. Each chooses subjects or connections, and returns a result."""
