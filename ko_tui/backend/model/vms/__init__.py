"""The guests of KubeVirt's VMs: their NICs, and the settings that these are offered.

May import ``model`` and the layers below it.
"""
