"""Network policies of all kinds, and security groups: their rules, rows, explanations and repairs.

May import ``network`` and the layers below it.
"""
