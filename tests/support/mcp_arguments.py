"""Arguments for the MCP tools."""

API = {"source": "default/server", "destination": "prod/api-6b9f7", "port": 80}
