"""Kubeconfigs, and servers that record how a client logs in with them."""
