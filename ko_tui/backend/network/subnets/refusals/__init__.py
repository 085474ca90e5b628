"""Why kube-ovn-controller does not set up a pod."""
