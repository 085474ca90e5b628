"""Name the firewall rule that has counted the missing packets. Its match is not interpreted here.

A rule may also count other traffic. Where the counts cannot exclude that, ``paths/connection`` is consulted.
"""

from collections.abc import Collection, Mapping
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.commands.follow.kernel_counters import KernelCounter
from ko_tui.backend.commands.follow.model import PathCapture, cause
from ko_tui.backend.commands.follow.stacks import Stacks
from ko_tui.backend.commands.follow.verdicts import Step, kernel_of
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel
from ko_tui.backend.paths.connection.record import PathRecord
from ko_tui.ovn.effects import UNCERTAIN
from ko_tui.texts.i18n import join, tr


def rule_cause(name: str, rule: KernelCounter) -> Finding:
    """Return that a rule or a chain's policy in a pod or node drops the packets."""
    if rule.kind == "iptables_policy":
        return cause(rule.kind, name=name, chain=rule.name, rule=rule.rule)
    return cause(rule.kind, name=name, rule=rule.rule)


def predict(stacks: Stacks, name: str, stack: Stack, step: Step) -> PathRecord | None:
    """Return what a trace predicts for packets in one stack; None if that cannot be read."""

    def record_step() -> PathRecord:
        record = PathRecord()
        stack.model.read_ahead(stack.reads())
        with record.until_end():
            step(kernel_of(stack, name, record))
        return record

    with stacks.reading(name):
        return read_if_available(None, record_step)
    return None


def choose_rule(
    name: str,
    counted: Mapping[KernelCounter, int],
    busy: Collection[KernelCounter],
    predicted: PathRecord | None,
) -> Finding | None:
    """Return which of the rules that have ``counted`` enough packets drops the missing ones.

    The severity is UNKNOWN if the prediction neither confirms nor excludes it. A ``busy`` rule, which counts
    without these packets, needs that confirmation.
    """
    fault = predicted.finding if predicted else None
    named = [rule for rule in counted if fault and rule.rule == fault.facts.get("rule")]
    if fault and fault.verdict not in UNCERTAIN:
        return rule_cause(name, named[0]) if named else None
    possible = named or [rule for rule in counted if not (predicted and _passes(predicted, rule))]
    possible = [rule for rule in possible if rule not in busy]
    if not possible:
        return None
    rule = min(possible, key=counted.__getitem__)
    finding = rule_cause(name, rule)
    caveat = tr("(Packets counted: {count}, which may include other traffic.)", count=counted[rule])
    return replace(finding, severity=Severity.UNKNOWN, title=join(" ", (finding.title, caveat)))


def uncounted_drop(predicted: PathRecord | None, counters: Collection[KernelCounter]) -> Finding | None:
    """Return a predicted drop by a rule that has no counter, as in nftables."""
    fault = predicted.finding if predicted else None
    if fault is None or fault.key != faults.FirewallDrops.key or fault.verdict in UNCERTAIN:
        return None
    has_counter = any(counter.rule == fault.facts.get("rule") for counter in counters)
    return None if has_counter else replace(fault, verdict=None)


def _passes(predicted: PathRecord, rule: KernelCounter) -> bool:
    """Return whether all rules were evaluated, and this one does not act on the packets."""
    if rule.kind == "iptables_redirect" and predicted.detour:
        return False
    return not predicted.has_ended_early


def connection_step(path: PathCapture, name: str, interface: str) -> Step:
    """Return the step that passes a request and its reply through a pod or node with an ``interface`` in OVN."""
    return partial(_pass_connection, path, name, interface)


def _pass_connection(path: PathCapture, name: str, interface: str, kernel: Kernel) -> None:
    request = path.delivered_request
    if name == path.points[0].owner:
        routed = kernel.send(path.sent_request)
    elif not any(seen for point, seen in zip(path.points, path.requests, strict=True) if point.owner == name):
        kernel.receive_from_network(request.reply(), "")  # only the replies pass this node
        return
    elif interface:
        routed = kernel.receive(request, interface)
    else:
        routed = kernel.receive_from_network(request, request.destination)
    if routed.is_local:
        kernel.send(routed.packet.reply())
    else:
        kernel.receive(routed.packet.reply(), routed.route.device)
    kernel.firewall.filter_ack()
