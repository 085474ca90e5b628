"""What a trace that passes does not show about a connection that a pod needs."""

from collections.abc import Iterable, Iterator
from ipaddress import ip_address

from ko_tui.backend.commands.trace.probe_faults import ProbeNotRun
from ko_tui.backend.commands.why.connection_faults import Reached
from ko_tui.backend.commands.why.needs import NeededConnection
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.diagnosis.exit_rules import LeavesWithoutSnat
from ko_tui.texts.i18n import join, tr


def is_only_allowed(steps: Iterable[Finding]) -> bool:
    """Return whether a connection to the gateway or to DNS passes, but no real packet was seen."""
    return any(
        isinstance(step.fault, Reached)
        and step.fault.target in ("gateway", "dns")
        and step.fault.outcome is Outcome.ALLOWED
        for step in steps
    )


def coverage_notes(needed: NeededConnection, result: Connection, *, probe: bool) -> Iterator[str]:
    """Yield phrases on how far a connection was checked."""
    if needed.is_assumed:
        yield tr("resolv.conf not read")
    elif needed.purpose == "dns" and not needed.nic.vm:
        yield tr("from its dnsPolicy")
    if needed.request.backend:
        yield tr("one server was read")
    if probe and needed.nic.vm:
        yield tr("not probed: a probe cannot start in a guest")
    elif failure := result.diagnosis.find(ProbeNotRun):
        yield failure.title
    elif probe:
        yield tr("probed") if needed.may_probe else tr("not probed: no external address is known")
    elif result.leg.model.cluster.live and not result.explained.steps:
        yield tr("only the logical flows were read")
    if result.outcome is Outcome.ALLOWED and (doubt := _doubt_outside(needed, result)):
        yield doubt
    elif result.outcome is Outcome.ALLOWED and any(path.has_untested_wire for path in result.paths):
        yield tr("node link untested")


def _doubt_outside(needed: NeededConnection, result: Connection) -> str:
    verdict = result.diagnosis.of_packet
    if isinstance(verdict.fault, LeavesWithoutSnat) and not needed.is_physical:
        return join(" ", (verdict.title, tr("Replies need a route to that address in the physical network.")))
    if needed.purpose != "dns" or result.plan.destination.kind != "address":
        return ""
    address = result.plan.packet.ip_dst
    if ip_address(address).is_link_local:
        return tr(
            "The name server {address} is link-local. Check that NodeLocal DNSCache runs on {node}.",
            address=address,
            node=needed.nic.node,
        )
    return tr("The name server {address} is outside the cluster. OVN passes the query.", address=address)
