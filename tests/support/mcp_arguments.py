"""Arguments for the MCP tools."""

from __future__ import annotations

API = {"source": "default/server", "destination": "prod/api-6b9f7", "port": 80}
