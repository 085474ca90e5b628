"""A session with a cluster: its pods and endpoints, the cache, and the audited commands that run in pods.

May import ``access`` and the layers below it.
"""
