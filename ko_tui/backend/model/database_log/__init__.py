"""The logs of OVN's databases: their download and their changes.

May import ``model`` and the layers below it.
"""
