"""The allowlists that check each command for a pod, and the RBAC and admission policies made from them.

May import ``access`` and the layers below it.
"""
