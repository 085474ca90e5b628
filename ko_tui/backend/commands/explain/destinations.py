"""Name the destination in an application's error, and the command that checks it."""

from msgspec.structs import replace

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.application_errors import ErrorTarget, error_targets
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import N_, tr

_MAX_TARGETS = 3
_LOCAL = "127.0.0.0/8,0.0.0.0/32,::/127"


class Destination(Note, frozen=True):
    key = "explain.destination"
    title = N_("The destination is {host}.")
    host: str
    port: str
    protocol: str

    @property
    def advice(self) -> str:
        if not self.port:
            return tr("To trace a connection: {command}", command=own_command("trace", "POD", self.host))
        command = own_command("why", self.host, self.protocol, self.port)
        return tr("See which pods can connect, and why others cannot: {command}", command=command)


def with_destinations(result: ExplainResult, text: str) -> ExplainResult:
    """Return a result with a finding for each destination in an error."""
    is_message = len(result.sections) < 2 and all(section.kind == "state" for section in result.sections)
    targets = list(filter(_is_remote, error_targets(text))) if is_message else []
    if not targets or len(targets) > _MAX_TARGETS:
        return result
    findings = [Finding.of(Destination(*target)) for target in targets]
    return replace(result, ok=True, findings=[*findings, *result.findings])


def _is_remote(target: ErrorTarget) -> bool:
    """Return whether a target is another host. An address without a port may be anything that a log mentions."""
    if is_address(target.host):
        return bool(target.port) and not in_networks(target.host, _LOCAL)
    return target.host != "localhost"
