"""The commands that act on the selected endpoint of the Pods screen."""

import shlex
from collections.abc import Callable
from functools import partial

from ko_tui.screens.frame.links import object_of_endpoint
from ko_tui.screens.frame.table import TableScreen
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command, logs_command, object_command
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint

type _Screen = TableScreen[Endpoint]


async def trace_from(screen: _Screen) -> None:
    endpoint = screen.selected_row()
    if endpoint is None:  # typed ahead of the list
        await screen.navigator.visit("trace", "from")
    elif endpoint.kind == "service":
        screen.notices.warn(
            tr("A Service cannot send packets. Choose one of its pods, or press T to trace to it.")
        )
    elif endpoint.why_untraceable and not _has_ovn_attachment(screen, endpoint):
        screen.notices.warn(endpoint.why_untraceable)
    else:
        await screen.navigator.visit("trace", f"from {endpoint.key}")


def _has_ovn_attachment(screen: _Screen, pod: Endpoint) -> bool:
    """Return whether a pod of another CNI has a NIC of Kube-OVN, from which packets can be traced."""
    rows = (screen.table.rows[index] for index in screen.table.order)
    return not pod.lsp and any(row.uid == pod.uid and row.lsp and not row.why_untraceable for row in rows)


async def trace_to(screen: _Screen) -> None:
    if (endpoint := screen.selected_row()) is not None:
        await screen.navigator.visit("trace", f"to {endpoint.key}")


def show_why(screen: _Screen) -> None:
    if (endpoint := screen.selected_row()) is not None:
        screen.run_line(f"why {endpoint.key}")


def show_changes(screen: _Screen) -> None:
    if (endpoint := screen.selected_row()) is not None:
        screen.app.push_screen(make_screen("changes", endpoint.key))


async def capture(screen: _Screen) -> None:
    if (endpoint := screen.selected_row()) is not None:
        await screen.navigator.visit("tcpdump", endpoint.key)


async def show_flows(screen: _Screen) -> None:
    """Open the flows in the endpoint's switch; for a Service, the switches and routers that have some."""
    if (endpoint := _endpoint_with_flows(screen)) is not None:
        await screen.navigator.jump("flows", f"{endpoint.switch} /{endpoint.key}".strip())


async def show_openflow(screen: _Screen) -> None:
    endpoint = _endpoint_with_flows(screen)
    if endpoint is None:
        return
    if endpoint.node:
        pod = endpoint.key.partition("@")[0]  # the flows of a NIC have the name of its pod
        await screen.navigator.jump("openflow", f"{endpoint.node} {pod}")
    else:
        screen.notices.warn(tr("{name} is not on a node. Press P for its logical flows.", name=endpoint.key))


def _endpoint_with_flows(screen: _Screen) -> Endpoint | None:
    """Return the selected Service, or the first NIC with an OVN port. Otherwise show a warning."""
    endpoint = screen.selected_row()
    if endpoint is None or endpoint.kind == "service":
        return endpoint
    if endpoint.host_network:
        screen.notices.warn(tr("{name} uses the host network. Select its node instead.", name=endpoint.key))
        return None
    nic = next((nic for nic in (endpoint, *endpoint.attached) if nic.lsp), None)
    if nic is None:
        screen.notices.warn(
            tr("{name} has no OVN port, so it has no flows. Press w to see why.", name=endpoint.key)
        )
    return nic


def _on(test: Callable[[Endpoint], object] = lambda _: True) -> Callable[[_Screen], object]:
    """Return the condition that the cursor is on an endpoint that passes a test, and not on a group."""
    return lambda screen: (end := screen.table.current) is not None and test(end)


def _can_send(end: Endpoint) -> bool:
    return end.kind != "service" and (not end.why_untraceable or any(nic.lsp for nic in end.attached))


def _has_port(end: Endpoint) -> bool:
    return not end.host_network and any(nic.lsp for nic in (end, *end.attached))


def _has_flows(end: Endpoint) -> bool:
    return end.kind == "service" or _has_port(end)


def _can_capture(screen: _Screen) -> object:
    return screen.session and screen.session.live and _on(lambda end: end.kind != "service")(screen)


_of_row = partial(Command[_Screen], of_row=True, when=_on())
ENDPOINT_COMMANDS: tuple[Command[_Screen], ...] = (
    _of_row("pods.trace-from", Shortcut.TRACE, N_("Trace from it"), run=trace_from, when=_on(_can_send)),
    _of_row("pods.trace-to", Shortcut.TRACE_TO, N_("Trace to it"), run=trace_to),
    _of_row("pods.why-not", Shortcut.WHY, N_("Check its setup, events and logs (why)"), run=show_why),
    _of_row(
        "pods.logical",
        Shortcut.LOGICAL_FLOWS,
        N_("Show its logical flows"),
        run=show_flows,
        when=_on(_has_flows),
    ),
    _of_row(
        "pods.openflow",
        Shortcut.OPENFLOW,
        N_("Show its OpenFlow flows"),
        run=show_openflow,
        when=_on(lambda end: _has_port(end) and end.node),
        is_rare=True,
    ),
    logs_command("pods", _on(lambda end: end.node)),
    object_command("pods", _on()),
    _of_row(
        "pods.since",
        None,
        N_("Show the changes that affect it"),
        colon=("history",),
        run=show_changes,
        is_rare=True,
    ),
    _of_row(
        "pods.capture",
        None,
        N_("Capture its packets"),
        colon=("capture", "tcpdump"),
        run=capture,
        when=_can_capture,
        is_rare=True,
    ),
)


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
