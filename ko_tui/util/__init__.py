"""General helpers, such as for files, time, escaping and templates.

May import ``util``, and the modules errors and i18n.
"""
