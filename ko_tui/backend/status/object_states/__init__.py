"""The states of Kubernetes objects: references, deletions, addresses and events. None of this reads OVN."""
