"""Explain the network state of the kernel: ip-route(8), ip-rule(8), ip-neighbour(8) and ip-address(8)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.explain.state.conflicts import is_subnet
from ko_tui.ovn.explain.state.model import ExplainedState, ToolOutput
from ko_tui.util.regex import regex

_ROUTE = regex(r"(?m)^(?:(unreachable|blackhole|prohibit) )?(default|[\da-f]*[.:]\S+)(.*(?:\n +nexthop .*)*)")
_LEGACY_ROUTE = regex(r"(?m)^(\S+) +(\S+) +([\d.]+) +(\S+)(?: +[\d-]+){3} +(\S+).*")  # route(8)
_RULE = regex(r"(?m)^(\d+):\s+(.*?)(?: lookup (\S+)(.*))?$")
_NEIGHBOUR = regex(r"(?m)^(\S+) dev (\S+) +(?:lladdr (\S+) )?.*?([A-Z]+)$")
_DEVICE = regex(r"\d+: (\S+): <(\S+)> mtu (\d+)(.*(?:\n(?! *\d+: ).*)*)")
_LEGACY_DEVICE = regex(r"(?m)^(\S+): flags=\d+(<\S+>) +")  # ifconfig(8)
_ALWAYS_DOWN = (
    "ovs-system",
    "br-int",
    "kube-ipvs0",
    "nodelocaldns",
    "tunl0@NONE",
    "sit0@NONE",
    "docker0",
    "virbr0",
)


class ListedDevice(NamedTuple):
    """A device in the output of ``ip address`` or ``ip link``. ``details`` is all the text after its MTU."""

    name: str
    flags: str
    mtu: str
    details: str

    @property
    def is_down(self) -> bool:
        return "UP" not in self.flags.split(",") or "NO-CARRIER" in self.flags


def parse_devices(text: str) -> list[ListedDevice]:
    """Return the devices in the output of ``ip address`` or ``ip link``."""
    return [ListedDevice(*groups) for groups in _DEVICE.findall(_LEGACY_DEVICE.sub(r"0: \1: \2 ", text))]


def explain_kernel_routes(output: ToolOutput) -> ExplainedState | None:
    """Explain ``ip route`` or ``route -n``, without the table ``local``. Return None if it has no rows."""
    routes = _ROUTE.findall(_LEGACY_ROUTE.sub(_as_ip_route, output.text))
    if not routes:
        return None
    problems = list(_overlaps(routes))
    if output.command and not output.is_partial and not any(prefix == "default" for _, prefix, _ in routes):
        problems.append(tr("No default route."))
    rows = []
    for route_type, prefix, options in routes:
        rows.append(_route_row(route_type, prefix, options))
        if " linkdown" in options:
            problems += [
                tr("Device {name} is down.", name=device) for device in _option_values(options, "dev")
            ]
    return ExplainedState(
        tr("Routes of the kernel: {count}.", count=len(rows)), list(dict.fromkeys(problems)), rows
    )


def _overlaps(routes: Sequence[tuple[str, str, str]]) -> Iterator[str]:
    """Yield the routes through ovn0 that take addresses from a connected network."""
    main = [(prefix, options) for _, prefix, options in routes if "/" in prefix and " table " not in options]
    overlay = [prefix for prefix, options in main if " dev ovn0" in options and not prefix.startswith("fe80")]
    for network, options in main:
        if " via " in options or " dev ovn0" in options or " dev " not in options:
            continue
        for prefix in overlay:
            if is_subnet(prefix, network):
                yield tr(
                    "{prefix} is routed through ovn0, but overlaps the network of {device}. "
                    "Check the CIDRs of the subnets.",
                    prefix=prefix,
                    device=_option_values(options, "dev"),
                )


def _as_ip_route(row: re.Match[str]) -> str:
    """Return a row of ``route -n`` as ``ip route`` prints it."""
    destination, gateway, mask, flags, device = row.groups()
    prefix = str(parse_network(f"{destination}/{mask}") or destination).replace("0.0.0.0/0", "default")
    route_type = "unreachable " if "!" in flags else ""
    via = f"via {gateway} " if "G" in flags else ""
    return f"{route_type}{prefix} {via}dev {device}"


def _route_row(route_type: str, prefix: str, options: str) -> str:
    devices = _option_values(options, "dev")
    if route_type:
        row = tr("{prefix}: refused", prefix=prefix)
    elif hops := _option_values(options, "via"):
        row = tr("{prefix}: next hop {hop} on {device}", prefix=prefix, hop=hops, device=devices)
    else:
        row = tr("{prefix}: directly connected on {device}", prefix=prefix, device=devices)
    if tables := _option_values(options, "table"):
        row += tr(" (route table {name})", name=tables)
    return row


def _option_values(options: str, name: str) -> list[str]:
    return re.findall(rf" {name} (\S+)", options)


def explain_routing_rules(output: ToolOutput) -> ExplainedState | None:
    """Explain ``ip rule``. Return None if it has no rows."""
    rows = []
    for priority, match, table, rest in _RULE.findall(output.text):
        if table:
            rows.append(
                tr("{priority}: {match}: table {table}", priority=priority, match=match, table=table) + rest
            )
        else:
            rows.append(f"{priority}: {match}")
    return (
        ExplainedState(tr("Routing rules of the kernel: {count}.", count=len(rows)), rows=rows)
        if rows
        else None
    )


def explain_neighbours(output: ToolOutput) -> ExplainedState | None:
    """Explain ``ip neigh``. Return None if it has no rows."""
    neighbours = _NEIGHBOUR.findall(output.text)
    if not neighbours:
        return None
    problems = []
    rows = []
    for address, device, mac, state in neighbours:
        if state in ("FAILED", "INCOMPLETE"):
            problems.append(
                tr(
                    "{address} does not reply to ARP or neighbour discovery on {device}.",
                    address=address,
                    device=device,
                )
            )
        if mac:
            rows.append(tr("{address} has {mac} on {device}", address=address, device=device, mac=mac))
    return ExplainedState(tr("Neighbours: {count}.", count=len(neighbours)), problems, rows)


def explain_devices(output: ToolOutput) -> ExplainedState | None:
    """Explain ``ip address`` or ``ip link``. Return None if it has no rows."""
    problems = []
    rows = []
    for device in parse_devices(output.text):
        if device.is_down and device.name not in _ALWAYS_DOWN:
            problems.append(tr("Device {name} is down.", name=device.name))
        if (
            device.name == "ovn0"
            and "scope link" in device.details
            and "scope global" not in device.details
            and not output.is_partial
        ):
            problems.append(
                tr(
                    "ovn0 has no address, so the node cannot reach overlay pods. Check the log of kube-ovn-cni."
                )
            )
        addresses = re.findall(r"\binet6? (\S+)", device.details) or ["-"]
        rows.append(
            tr("{name}: MTU {mtu}, {addresses}", name=device.name, mtu=device.mtu, addresses=addresses)
        )
    return ExplainedState(tr("Devices: {count}.", count=len(rows)), problems, rows) if rows else None
