"""The kinds of Kubernetes objects. Sources: the Kubernetes API reference, and kube-ovn pkg/apis/kubeovn/v1.

May import ``access`` and the layers below it.
"""
