"""The MCP server, which offers read-only queries as tools.

May import ``cli`` and the layers below it.
"""
