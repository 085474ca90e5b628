"""What holds for every registered kind: readiness, references, deletions and events.

May import ``network`` and the layers below it.
"""
