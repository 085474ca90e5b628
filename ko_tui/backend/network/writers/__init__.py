"""The northbound rows that kube-ovn-controller writes for an object, for what-if and for the comparison.

May import ``network`` and the layers below it.
"""
