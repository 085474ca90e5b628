"""Why kube-ovn-controller does not set up a pod.

May import ``network`` and the layers below it.
"""
