"""A lab in which the real kube-ovn-controller writes the northbound database.

Real: the controller with the CRDs, roles and flags of its chart, kube-apiserver, kube-controller-manager, etcd and OVN.
Stand-ins: the scheduler, the kubelet, kube-ovn-cni with Multus, and the script that labels ovn-central's leaders.
"""
