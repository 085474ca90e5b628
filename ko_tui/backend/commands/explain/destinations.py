"""Name the destination in an application's error, and the command that checks it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, nullcontext, suppress
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.names.application_errors import ErrorTarget, error_targets
from ko_tui.backend.model.names.syntax import split_destination
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.packet import is_address

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster

DESTINATION = "explain.destination"
LOOKUP_SECONDS = 3.0
_MAX_TARGETS = 3
_LOCAL = "127.0.0.0/8,0.0.0.0/32,::/127"


def with_destinations(
    result: ExplainResult, text: str, options: SessionOptions, cluster: Cluster | None = None
) -> ExplainResult:
    """Return a result with a finding for each destination in an error.

    Without a ``cluster``, that of the options is tried. If it cannot be read, the destinations have no names.
    """
    is_message = len(result.sections) < 2 and all(section.kind == "state" for section in result.sections)
    targets = list(filter(_is_remote, error_targets(text))) if is_message else []
    if not targets or len(targets) > _MAX_TARGETS:
        return result
    findings = [
        _finding(options, target, tr("The destination is {host}.", host=target.host)) for target in targets
    ]
    with suppress(KoError), nullcontext(cluster) if cluster else closing(_open(options)) as opened:
        findings = [finding for target in targets for finding in _named(opened, target)]
    return replace(result, ok=True, findings=[*findings, *result.findings])


def _is_remote(target: ErrorTarget) -> bool:
    """Return whether a target is another host. An address without a port may be anything that a log mentions."""
    if is_address(target.host):
        return bool(target.port) and not in_networks(target.host, _LOCAL)
    return target.host != "localhost"


def _open(options: SessionOptions) -> Cluster:
    from ko_tui.backend.access.session import open_session  # other texts are explained without a cluster

    return open_session(replace(options, request_timeout=options.request_timeout or LOOKUP_SECONDS))


def _named(cluster: Cluster, target: ErrorTarget) -> Iterator[Finding]:
    try:
        keys = _owners(cluster, split_destination(target.destination)[0])
    except UnknownNameError as error:
        yield Finding(Severity.INFO, DESTINATION, error.what, next_step=error.next_step)
        return
    for key in keys:
        title = tr("{host} is {name} in {cluster}.", host=target.host, name=key, cluster=cluster.info.label)
        yield _finding(cluster.options, target, title, key)
        with suppress(KoError):  # the name is of use without them
            yield from _missing_endpoints(cluster, key)
    if not keys:
        command = cluster.options.command_line("whois", target.host)
        title = tr(
            "The destination is {host}. To find its owner: {command}", host=target.host, command=command
        )
        yield _finding(cluster.options, target, title)


def _missing_endpoints(cluster: Cluster, key: str) -> Iterator[Finding]:
    """Yield a finding if a key is that of a Service without any ready endpoint."""
    from ko_tui.backend.model.names.lookup import find_endpoint, service_ports  # as above
    from ko_tui.backend.network.services.endpoints import NoEndpoints, lacks_ready_endpoint  # as above

    if not key.startswith("svc/"):
        return
    service = find_endpoint(cluster, key, "")
    ports = service_ports(service)
    if ports and all(lacks_ready_endpoint(cluster, service, port.name) for port in ports):
        name = key.removeprefix("svc/")
        advice = cluster.options.add_cluster_flags(tr(NoEndpoints.advice, name=name))
        yield Finding(
            Severity.INFO, DESTINATION, tr(NoEndpoints.title, name=name), next_step=advice, object=key
        )


def _owners(cluster: Cluster, host: str) -> list[str]:
    """Return the key of the Service or node with a name or address, or those of its pods in all VPCs."""
    from ko_tui.backend.model.names import lookup  # as above

    if not is_address(host):
        return [lookup.find_destination(cluster, host, cluster.default_namespace).display_key]
    if node := lookup.node_with_address(cluster, host):  # first, because it raises if the cluster is down
        return [node.display_key]
    owners = lookup.owners_of_address(cluster, host, "") or [lookup.find_destination(cluster, host, "")]
    return [owner.display_key for owner in owners if owner.kind != "address"]


def _finding(options: SessionOptions, target: ErrorTarget, title: str, key: str = "") -> Finding:
    has_other_addresses = ":" in target.host or (
        is_address(target.host) and key.startswith(("node/", "svc/"))
    )
    name = key if key and not has_other_addresses else target.host
    command = options.command_line("reach", name, *((target.protocol, target.port) if target.port else ()))
    advice = tr("See which pods can connect, and why others cannot: {command}", command=command)
    return Finding(Severity.INFO, DESTINATION, title, next_step=advice, object=key, facts=target._asdict())
