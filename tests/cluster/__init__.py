"""Tests on any cluster with Kube-OVN: ``make test-cluster CONTEXT=NAME``."""
