"""The northbound rows that kube-ovn-controller writes for an object, to compare with those that exist.

May import ``network`` and the layers below it.
"""
