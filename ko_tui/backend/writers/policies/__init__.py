"""The port group, address sets and ACLs that kube-ovn-controller writes for each kind of policy."""
