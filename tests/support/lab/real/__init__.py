"""A real kube-apiserver and etcd in front of the lab's cluster, from the binaries in ``$KUBEBUILDER_ASSETS``.

Objects and controllers are the lab's own: controllers read and write etcd, the API server sees what they write. Its
kubelet connection leads to the lab's pods.
"""
