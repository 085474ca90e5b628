"""Render the owners of an address or a name."""

from collections.abc import Iterator

from ko_tui.backend.commands.whois.interfaces import Interface, Interfaces
from ko_tui.backend.commands.whois.query import kinds_to_list
from ko_tui.backend.model.advice import own_command
from ko_tui.render.explain.named_sets import sets_lines
from ko_tui.render.lines import Line, table_lines, text_lines
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.commands.whois.owners import Owner
lazy from ko_tui.backend.commands.whois.query import ContainingSubnet, VpcExit, Whois, WhoisResult
lazy from ko_tui.render.page import Page

_NO_OWNER = {
    "free": N_("{text} is not allocated."),
    "excluded": N_("{text} is excluded from allocation."),
    "outside": N_("{text} has no owner and is outside all subnets."),
    "no_match": N_("No object matches {text!r}."),
    "unknown": N_("No owner of {text} found. Not all objects could be read."),
}


def render_whois(result: WhoisResult, query: Whois, page: Page) -> list[Line]:
    """Render ``ko-tui whois``."""
    if result.interfaces:
        return _interface_lines(result.interfaces)
    kind = "/".join(kinds_to_list(query.text))
    if result.ok is False and kind:
        if namespace := page.options.namespace:
            return text_lines(tr("No {kind} found in namespace {name}.", kind=kind, name=namespace))
        return text_lines(tr("No {kind} found.", kind=kind))
    return [*whois_lines(result), *([] if kind else _next_steps(result))]


def _interface_lines(found: Interfaces) -> list[Line]:
    """Return a table of devices. The peer of each follows it."""
    place = found.netns or tr("the node's network")
    heading = tr("{key} on {node}, in {place}", key=found.endpoint, node=found.node, place=place)
    rows = []
    for device in found.devices:
        rows.append(_interface_row(device.name, device))
        if device.peer:
            rows.append(_interface_row("  " + tr("node: {name}", name=device.peer.name), device.peer))
    headings = [
        tr("DEVICE"),
        tr("STATE"),
        "MTU",
        "MAC",
        "RX",
        "TX",
        tr("DROPS RX/TX"),
        tr("ERRORS RX/TX"),
        tr("ADDRESSES"),
    ]
    return [*text_lines(heading), *table_lines(headings, rows)]


def _interface_row(label: str, device: Interface) -> list[str]:
    def count(*names: str) -> str:
        return "/".join(str(device.counters.get(name, "?")) for name in names)

    counts = [
        count("rx_packets"),
        count("tx_packets"),
        count("rx_drop", "tx_drop"),
        count("rx_errs", "tx_errs"),
    ]
    return [label, device.state, str(device.mtu), device.mac, *counts, " ".join(device.addresses)]


def _next_steps(result: WhoisResult) -> Iterator[Line]:
    """Yield how to list the pods of each subnet that is an owner, or that an owner translates."""
    if any(owner.key for owner in result.owners):
        return
    subnets = (owner.name if owner.kind == "Subnet" else owner.inner_subnet for owner in result.owners)
    for name in filter(None, dict.fromkeys(subnets)):
        command = own_command("pods", "--subnet", name)
        yield from text_lines(
            tr("List the pods of {name}: {command}", name=name, command=command), tone="dim"
        )


def whois_lines(result: WhoisResult) -> list[Line]:
    """Return each owner with its details below it; without an owner, where the address is."""
    if result.sets:
        return sets_lines(result.sets)
    if result.owners:
        return [line for owner in result.owners for line in _owner_lines(owner)]
    return [
        *text_lines(tr(_NO_OWNER[result.state], text=result.text), tone="strong"),
        *text_lines(*map(_subnet_text, result.subnets), *map(_exit_text, result.exits), indent="  "),
        *text_lines(*(tr("in ServiceCIDR {name}", name=name) for name in result.service_cidrs), indent="  "),
    ]


def owner_details(owner: Owner) -> str:
    """Return where packets for an owner's addresses go, and where it is."""
    details = [tr("no running pod has this port")] if owner.role == "port" else []
    if owner.inner:
        name = owner.key or owner.inner_subnet
        behind = tr("{key} ({inner})", key=name, inner=owner.inner) if name else owner.inner
        details.append(tr("for {behind}", behind=behind))
    if owner.subnet:
        details.append(tr("subnet {name}", name=owner.subnet))
    if owner.vpc:
        details.append(tr("VPC {name}", name=owner.vpc))
    if owner.node not in ("", owner.object_name):
        details.append(tr("node {name}", name=owner.node))
    if owner.mac:
        details.append(tr("MAC {mac}", mac=owner.mac))
    return join(", ", filter(None, (*details, owner.usage)))


def _owner_lines(owner: Owner) -> list[Line]:
    addresses = one_line(", ".join(owner.addresses))
    heading: Line = [(f"{owner.title} ", ""), (one_line(owner.name), "strong"), (f"  {addresses}", "name")]
    return [
        heading,
        *text_lines(owner_details(owner), owner.underlay, *_policy_details(owner), tone="dim", indent="  "),
    ]


def _policy_details(owner: Owner) -> Iterator[str]:
    """Yield what a policy selects, and its rules. Those of other kinds than NetworkPolicy can also deny."""
    if owner.selects:
        yield tr("selects: {pods}", pods=owner.selects)
    if owner.kind == "NetworkPolicy":
        yield from (tr("allows: {traffic}", traffic=rule) for rule in owner.rules)
    elif owner.rules:
        yield tr("rules:")
        yield from (f"  {rule}" for rule in owner.rules)


def _subnet_text(subnet: ContainingSubnet) -> str:
    if subnet.state == "free":
        return tr("in subnet {subnet} (VPC {vpc})", subnet=subnet.subnet, vpc=subnet.vpc)
    return tr("excluded by subnet {subnet} (VPC {vpc})", subnet=subnet.subnet, vpc=subnet.vpc)


def _exit_text(route: VpcExit) -> str:
    if route.by_node:
        return tr(
            "VPC {vpc}: packets leave via the node of the sender, or via the gateway node of its subnet",
            vpc=route.vpc,
        )
    if route.hop:
        return tr(
            "VPC {vpc}: packets leave via {hop} (route {prefix})",
            vpc=route.vpc,
            hop=route.hop,
            prefix=route.prefix,
        )
    return tr("VPC {vpc}: no route", vpc=route.vpc)
