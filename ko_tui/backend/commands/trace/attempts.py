"""Make real connections from the network namespace of a pod or node."""

from collections.abc import Iterator, Sequence
from ipaddress import ip_address

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.long_running import long_command, run_long
from ko_tui.backend.access.cluster.pods import rbac_command
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.probe import PROGRAM
from ko_tui.backend.access.recorded import RecordedResponse
from ko_tui.backend.access.source import Cancel, ExecCancelledError, ForbiddenError
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.backend.paths.connection.hosts import stack_of
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.errors import ClusterError
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

TIMED_OUT = "ETIMEDOUT"
_SECONDS = 20  # for the exec; the script ends within 8
_MAX_TARGETS = 20  # each takes an exec
_API_NAME = "kubernetes.default.svc.cluster.local"  # cluster DNS does not forward it
_LINE = regex(r"(?m)^(ok|local|E[A-Z]+) (\d+\.\d) (\d+) ((?:[0-9a-f]{2})*)$")
_ERRORS = {
    TIMED_OUT: N_("no reply in 3 s"),
    "ETIME": N_("connected, but later packets get no reply"),
    "ECONNREFUSED": N_("connection refused"),
    "ECONNRESET": N_("connection reset"),
    "EHOSTUNREACH": N_("no route to host"),
    "ENETUNREACH": N_("network unreachable"),
    "EADDRNOTAVAIL": N_("no source address or port available"),
    "EPERM": N_("operation not permitted"),
    "EACCES": N_("permission denied"),
}


class Response(RecordedResponse, frozen=True):
    """How one attempt ended, with the reply that a snapshot does not keep."""

    dns_reply: bytes


def describe_error(error: str) -> str:
    """Return a few words for the name of an errno."""
    return tr(_ERRORS[error]) if error in _ERRORS else error


class Prober:
    """Sends from the network namespace of ``client``. It raises KoError, also if there is no such namespace."""

    def __init__(self, cluster: Cluster, client: Endpoint, cancel: Cancel) -> None:
        if client.vm:
            raise ClusterError(tr("The source is the guest of a VM."), tr("Connect from inside the guest."))
        stack = stack_of(current_model(cluster), client, 4) if client.node else None
        if stack is None:
            raise ClusterError(
                tr("{source} has no network namespace on a node.", source=client.display_key),
                tr("Start the connection there, then follow it without a probe."),
            )
        self._cluster = cluster
        self._stack = stack
        self._cancel = cancel
        self.endpoints: dict[int, str] = {}  # of a headless Service, by the source port of each attempt

    def connect(self, plan: TracePlan, protocol: str, count: int) -> Iterator[Response]:
        """Yield the responses to at most ``count`` attempts. The endpoints of a headless Service share them."""
        endpoints = plan.proxied.addresses if plan.proxied and not plan.service.ips else []
        targets = endpoints[: min(count, _MAX_TARGETS)] or [plan.dialled]
        for target in targets:
            address, port = split_port(target)
            responses = self.send(protocol, address, int(port or 0), count // len(targets))
            self.endpoints.update((response.source_port, target) for response in responses if endpoints)
            yield from responses

    def send(
        self, protocol: str, address: str, port: int, count: int, name: str = _API_NAME
    ) -> Sequence[Response]:
        """Return the responses to ``count`` attempts. The protocols "a" and "aaaa" are DNS queries for ``name``."""
        cluster = self._cluster
        arguments = (protocol, str(ip_address(address)), str(port), str(count), name)
        script = long_command(in_netns(self._stack.netns, *PROGRAM, *arguments), _SECONDS)
        try:
            run = run_long(cluster, cluster.node_container(self._stack.node), script, cancel=self._cancel)
        except ForbiddenError as error:
            command = rbac_command("probe", cluster.namespace, cluster.central_namespace)
            advice = tr("Apply the output of {command}, and move the user to its group.", command=command)
            raise ClusterError(tr("The cluster does not allow this user to run it."), advice) from error
        if run is None:
            raise ExecCancelledError(tr("Cancelled."))
        lines = _LINE.findall(require_success(run).stdout)
        if len(lines) != count:
            raise ClusterError(tr("The output of {program} has an unknown format.", program=PROGRAM[0]))
        return [
            Response(result, float(time), int(own), bytes.fromhex(reply))
            for result, time, own, reply in lines
        ]
