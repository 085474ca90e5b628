"""The logs of OVN's databases: their download, their changes, and the cluster at an earlier time.

May import ``model`` and the layers below it.
"""
