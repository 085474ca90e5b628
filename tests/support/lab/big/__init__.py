"""A large cluster, usual or with many rules: pods spread over nodes, behind Services and under policies."""
