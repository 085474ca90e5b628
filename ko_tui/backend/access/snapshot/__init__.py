"""Read a saved cluster."""
