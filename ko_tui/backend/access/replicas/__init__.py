"""The members of OVN's databases, and the one copy of each database.

May import ``access`` and the layers below it.
"""
