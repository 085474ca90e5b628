"""A list of endpoints, and the way from the selected one to its flows."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.i18n import N_, tr
from ko_tui.screens.table import DetailsScreen
from ko_tui.widgets.commands import Command

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint

FLOW_COMMANDS = (
    Command("pods.logical", "P", N_("Show its logical flows"), N_("flows")),
    Command("pods.openflow", "F", N_("Show its OpenFlow flows on its node"), action="openflow"),
)
NO_PORT = tr("{name} has no OVN port, so it has no flows. Press w to see why.")


class EndpointListScreen(DetailsScreen["Endpoint"]):
    """A table of pods, VMs, nodes and Services."""

    def _current_endpoint(self) -> Endpoint | None:
        endpoint = self.table.current
        if endpoint is None:
            self.notices.show(tr("No row selected."), "warn")
        return endpoint

    def _with_flows(self) -> Endpoint | None:
        """Return the selected endpoint if flows can name it; else tell why not."""
        endpoint = self._current_endpoint()
        if endpoint is None or endpoint.kind == "service":
            return endpoint
        if endpoint.host_network:
            self.notices.show(
                tr("{name} uses the host network. Select its node instead.", name=endpoint.key), "warn"
            )
            return None
        nic = next((nic for nic in (endpoint, *endpoint.attached) if nic.lsp), None)
        if nic is None:
            self.notices.show(tr(NO_PORT, name=endpoint.key), "warn")
        return nic

    async def action_logical(self) -> None:
        """Open the flows in its switch; for a Service, the switches and routers that have some."""
        if (endpoint := self._with_flows()) is not None:
            await self.navigator.visit("pipeline", f"{endpoint.switch} /{endpoint.key}".strip())

    async def action_openflow(self) -> None:
        endpoint = self._with_flows()
        if endpoint is not None and endpoint.node:
            await self.navigator.visit("openflow", f"{endpoint.node} {endpoint.key}")
        elif endpoint is not None:
            self.notices.show(
                tr("{name} is not on a node. Press P for its logical flows.", name=endpoint.key), "warn"
            )
