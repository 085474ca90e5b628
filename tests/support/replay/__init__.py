"""Replay recordings of the real kube-ovn-controller against what-if, in memory."""
