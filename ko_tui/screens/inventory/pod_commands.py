"""The shell commands that show what the Pods screen shows of an endpoint."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from ko_tui.screens.links import object_of_endpoint

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint


def shell_commands(endpoint: Endpoint | None) -> list[str]:
    """Return commands for a shell that list the endpoints and show this one in full."""
    lists = [f"kubectl get {kind} -A -o wide" for kind in ("pods", "nodes", "services")]
    if endpoint is None:
        return lists
    namespace = ["-n", endpoint.namespace] if endpoint.namespace else []
    kind = object_of_endpoint(endpoint).kind.lower()
    commands = [["kubectl", "get", kind, *namespace, endpoint.name, "-o", "yaml"]]
    if endpoint.lsp:
        commands += [
            ["kubectl", "ko", "nbctl", "find", "Logical_Switch_Port", f'name="{endpoint.lsp}"'],
            ["kubectl", "ko", "sbctl", "find", "Port_Binding", f'logical_port="{endpoint.lsp}"'],
        ]
    return [*map(shlex.join, commands), *lists]
