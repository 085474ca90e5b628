"""The commands that act on the selected endpoint of the Pods screen."""

import shlex

from ko_tui.screens.frame.links import object_of_endpoint
from ko_tui.screens.frame.table import TableScreen
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint


class EndpointCommands:
    """Opens the traces, flows, history or packets of the selected endpoint."""

    def __init__(self, screen: TableScreen[Endpoint]) -> None:
        self._screen = screen
        self._notices = screen.notices
        self._navigator = screen.navigator

    async def action_trace_from(self) -> None:
        endpoint = self._screen.selected_row()
        if endpoint is None:  # typed ahead of the list
            await self._navigator.visit("trace", "from")
        elif endpoint.kind == "service":
            self._notices.warn(
                tr("A Service cannot send packets. Choose one of its pods, or press T to trace to it.")
            )
        elif endpoint.why_untraceable and not self._has_ovn_attachment(endpoint):
            self._notices.warn(endpoint.why_untraceable)
        else:
            await self._navigator.visit("trace", f"from {endpoint.key}")

    def _has_ovn_attachment(self, pod: Endpoint) -> bool:
        """Return whether a pod of another CNI has a NIC of Kube-OVN, from which packets can be traced."""
        table = self._screen.table
        rows = (table.rows[index] for index in table.order)
        return not pod.lsp and any(row.uid == pod.uid and row.lsp and not row.why_untraceable for row in rows)

    async def action_trace_to(self) -> None:
        if (endpoint := self._screen.selected_row()) is not None:
            await self._navigator.visit("trace", f"to {endpoint.key}")

    def action_changes(self) -> None:
        if (endpoint := self._screen.selected_row()) is not None:
            self._screen.app.push_screen(make_screen("changes", endpoint.key))

    async def action_capture(self) -> None:
        if (endpoint := self._screen.selected_row()) is not None:
            await self._navigator.visit("tcpdump", endpoint.key)

    async def action_logical(self) -> None:
        """Open the flows in the endpoint's switch; for a Service, the switches and routers that have some."""
        if (endpoint := self._endpoint_with_flows()) is not None:
            await self._navigator.jump("flows", f"{endpoint.switch} /{endpoint.key}".strip())

    async def action_openflow(self) -> None:
        endpoint = self._endpoint_with_flows()
        if endpoint is None:
            return
        if endpoint.node:
            pod = endpoint.key.partition("@")[0]  # the flows of a NIC have the name of its pod
            await self._navigator.jump("openflow", f"{endpoint.node} {pod}")
        else:
            self._notices.warn(
                tr("{name} is not on a node. Press P for its logical flows.", name=endpoint.key)
            )

    def _endpoint_with_flows(self) -> Endpoint | None:
        """Return the selected Service, or the first NIC with an OVN port. Otherwise show a warning."""
        endpoint = self._screen.selected_row()
        if endpoint is None or endpoint.kind == "service":
            return endpoint
        if endpoint.host_network:
            self._notices.warn(
                tr("{name} uses the host network. Select its node instead.", name=endpoint.key)
            )
            return None
        nic = next((nic for nic in (endpoint, *endpoint.attached) if nic.lsp), None)
        if nic is None:
            self._notices.warn(
                tr("{name} has no OVN port, so it has no flows. Press w to see why.", name=endpoint.key)
            )
        return nic


def shell_commands(endpoint: Endpoint | None) -> list[str]:
    """Return the shell commands that show an endpoint in full, and list all endpoints."""
    listings = [f"kubectl get {kind} -A -o wide" for kind in ("pods", "nodes", "services")]
    if endpoint is None:
        return listings
    namespace = ["-n", endpoint.namespace] if endpoint.namespace else []
    kind = object_of_endpoint(endpoint).kind.lower()
    commands = [["kubectl", "get", kind, *namespace, endpoint.name, "-o", "yaml"]]
    if endpoint.lsp:
        commands += [
            ["ko-tui", "nbctl", "find", "Logical_Switch_Port", f'name="{endpoint.lsp}"'],
            ["ko-tui", "sbctl", "find", "Port_Binding", f'logical_port="{endpoint.lsp}"'],
        ]
    return [*map(shlex.join, commands), *listings]
