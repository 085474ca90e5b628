"""Compare the writers with recordings of the real kube-ovn-controller, in memory."""
