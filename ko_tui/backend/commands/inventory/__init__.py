"""What a cluster has: pods with the state of their networks, the owners of addresses, and the map."""
