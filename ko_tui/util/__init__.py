"""General helpers, such as for files, time, escaping and templates.

May import ``util``, ``errors`` and ``texts``.
"""
