"""Decide what it means that the southbound database lacks the port of a sender."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.doubts import may_differ_from_nodes
from ko_tui.backend.model.findings import path_finding
from ko_tui.backend.model.names.lookup import NotTraceableError, missing_port
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.texts.i18n import N_, tr


class NoSenderPortError(NotTraceableError):
    """A running pod has no logical port, so none of its packets arrive."""

    title = N_("No logical port")
    exit_code = 1


class NoLocalEndpointError(NotTraceableError):
    """A node drops the packet before OVN, because of ``externalTrafficPolicy: Local``."""

    title = N_("Dropped at the node")
    exit_code = 1


class UnknownProxyModeError(NoLocalEndpointError):
    """The node has no endpoint, and it was not read whether IPVS forwards the packet to another node."""

    title = N_("Cannot be checked")
    exit_code = 3
    may_arrive = True


class LostAtGatewayError(NotTraceableError):
    """A NAT gateway or an lb-svc pod has no address or no rule for a packet from outside."""

    title = N_("Lost at the gateway")
    exit_code = 1


class NoCommonFamilyError(NotTraceableError):
    """One end has only IPv4 and the other only IPv6, so no packet is sent."""

    title = N_("No common IP family")
    exit_code = 1


def sender_port_error(cluster: Cluster, plan: TracePlan) -> NotTraceableError:
    """Return the error for a plan whose first port is missing: NoSenderPortError if that is certainly a fault."""
    source = plan.source
    if source.lsp != plan.packet.inport:
        return missing_port(plan.packet.inport)
    model = current_model(cluster)
    is_current = needs_port(source) and not may_differ_from_nodes(cluster)
    problems = check_subjects(model, [Nic.of(source)]).problems if is_current else ()
    for problem in problems:
        if isinstance(problem, Missing):
            finding = path_finding(problem, problem.packet_effect, model.namespace)
            return NoSenderPortError(finding.title, finding.next_step)
    return missing_port(source.lsp, source.key)


def no_common_family(destination: Endpoint) -> NoCommonFamilyError:
    """Return the error for a sender that has no address in an IP family of its destination."""
    return NoCommonFamilyError(
        tr(
            "The sender has no address in the same IP family as {key} ({ips}).",
            key=destination.key,
            ips=", ".join(destination.ips),
        ),
        tr("Give one of them an address in the other family, from a dual-stack subnet."),
    )
