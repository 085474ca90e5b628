"""Name the destination in an application's error, and the command that checks it."""

from msgspec.structs import replace

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.application_errors import ErrorTarget, error_targets
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import tr

DESTINATION = "explain.destination"
_MAX_TARGETS = 3
_LOCAL = "127.0.0.0/8,0.0.0.0/32,::/127"


def with_destinations(result: ExplainResult, text: str) -> ExplainResult:
    """Return a result with a finding for each destination in an error."""
    is_message = len(result.sections) < 2 and all(section.kind == "state" for section in result.sections)
    targets = list(filter(_is_remote, error_targets(text))) if is_message else []
    if not targets or len(targets) > _MAX_TARGETS:
        return result
    findings = [_finding(target) for target in targets]
    return replace(result, ok=True, findings=[*findings, *result.findings])


def _is_remote(target: ErrorTarget) -> bool:
    """Return whether a target is another host. An address without a port may be anything that a log mentions."""
    if is_address(target.host):
        return bool(target.port) and not in_networks(target.host, _LOCAL)
    return target.host != "localhost"


def _finding(target: ErrorTarget) -> Finding:
    title = tr("The destination is {host}.", host=target.host)
    if target.port:
        command = own_command("why", target.host, target.protocol, target.port)
        advice = tr("See which pods can connect, and why others cannot: {command}", command=command)
    else:
        command = own_command("trace", "POD", target.host)
        advice = tr("To trace a connection: {command}", command=command)
    return untyped_finding(Severity.INFO, DESTINATION, title, next_step=advice, facts=target._asdict())
