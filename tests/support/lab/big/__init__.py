"""A large cluster of the usual shape: pods spread over nodes, behind Services and under policies."""
