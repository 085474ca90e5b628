"""Network policies of all kinds, and security groups: their rules, rows and explanations.

May import ``network`` and the layers below it.
"""
