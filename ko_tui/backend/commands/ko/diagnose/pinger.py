"""Run kube-ovn-pinger on the nodes, and turn its output into checks.

Each pinger connects to the other nodes, their pods, DNS and any given targets (kube-ovn pkg/pinger/ping.go).
"""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.all_nodes import UnresponsiveNodes, map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import PINGER, rbac_command, runs_commands, tool_container
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import Cancel, NotInProfileError, ProgramStartError
from ko_tui.backend.commands.ko.node_checks import NodeCheck
from ko_tui.backend.model.facts.pinger_output import Probe, parse_probes
from ko_tui.backend.model.finding import Finding, OnFindings, unread
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.addresses import is_plain_address
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

PINGER_SECONDS = 120.0
PINGER_PROGRAM = "/kube-ovn/kube-ovn-pinger"
_TARGET = regex(r"^(tcp|udp)-(.+)-(\d{1,5})$")


class PingerRun(NodeCheck, frozen=True):
    key = "pinger.run"
    title = N_("Pinger")


class ProbesOff(PingerRun, frozen=True):
    severity = Severity.SKIPPED
    evidence = N_("no packets are sent in this mode")


class NoPinger(PingerRun, frozen=True):
    severity = Severity.INFO
    evidence = N_("no kube-ovn-pinger runs here")


class PingerNotReady(NoPinger, frozen=True):
    evidence = N_("{pod} is not ready")
    pod: str


class NoPingerProgram(PingerRun, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("this pod's image has no pinger at /kube-ovn/kube-ovn-pinger")


class PingerExited(PingerRun, frozen=True):
    severity = Severity.WARNING
    evidence = N_("it exited with status {status}")
    status: int


class UnexpectedOutput(PingerRun, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("unexpected output")


class Ping(PingerRun, frozen=True):
    key = "pinger.reached"
    evidence = "{line}"
    line: str


class LossyPing(Ping, frozen=True):
    """A first ping is often lost while a neighbour is resolved."""

    severity = Severity.INFO


class FailedPing(Ping, frozen=True):
    severity = Severity.WARNING


def run_pingers(
    cluster: Cluster,
    on_checks: OnFindings,
    silent: UnresponsiveNodes,
    *,
    node: str = "",
    targets: str = "",
    external: Sequence[str] = (),
    probes: bool = True,
    cancel: Cancel | None = None,
) -> None:
    """Run the pinger on ``node``, or on every node that is not ``silent``, and pass its checks to ``on_checks``."""
    if not probes or cluster.options.mode == "strict":
        on_checks([Finding.of(ProbesOff(""))])
        return
    pods = [pod for pod in map(Pod, cluster.app_pods(PINGER)) if node in ("", pod.node)]
    on_checks(_missing_pingers(pods, node))
    argv = ["timeout", "-k", "2", str(int(PINGER_SECONDS)), PINGER_PROGRAM, "--mode=job"]
    if targets:
        argv.append(f"--target-ip-ports={targets}")
    if external:
        argv.append(f"--external-address={','.join(external)}")

    def ping(pod: Pod) -> list[Finding]:
        run = silent.call(
            pod.node,
            lambda: cluster.run(
                tool_container(pod.raw), tuple(argv), timeout=PINGER_SECONDS + 10, cancel=cancel
            ),
        )
        return parse_pinger_output(run.stdout + run.stderr, run.exit_code, pod.node)

    for pod, outcome in map_parallel(
        list(filter(runs_commands, pods)),
        ping,
        cancel=cancel,
        progress=N_("{done:,} of {count:,} pingers finished"),
    ):
        on_checks([_error_check(cluster, pod, outcome)] if isinstance(outcome, KoError) else outcome)


def _missing_pingers(pods: list[Pod], node: str) -> list[Finding]:
    if not pods:
        return [Finding.of(NoPinger(node))]
    return [Finding.of(PingerNotReady(pod.node, pod.name)) for pod in pods if not runs_commands(pod)]


def _error_check(cluster: Cluster, pod: Pod, error: KoError) -> Finding:
    if isinstance(error, ProgramStartError):
        return Finding.of(NoPingerProgram(pod.node))
    if isinstance(error, NotInProfileError):
        command = rbac_command("probe", cluster.namespace, cluster.central_namespace)
        advice = tr("Apply the output of {command}, and move the user to its group.", command=command)
        return unread(
            tr("Pinger"), tr("The cluster does not allow this user to run it."), advice, about=pod.node
        )
    return unread(tr("Pinger"), error.what, about=pod.node)


def validate_targets(text: str) -> None:
    """Raise UsageError unless ``text`` is a list such as ``tcp-10.16.0.5-80,udp-10.16.0.6-53``."""
    advice = tr("Use tcp-IP-PORT or udp-IP-PORT. Separate targets with commas.")
    if not text:
        raise UsageError(tr("No target was specified."), advice)
    for target in filter(None, text.split(",")):
        if not _is_target(target):
            raise UsageError(tr("{part!r} is not a valid target.", part=target), advice)


def _is_target(text: str) -> bool:
    match = _TARGET.match(text)
    return match is not None and is_plain_address(match[2]) and 0 < int(match[3]) < 65536


def parse_pinger_output(text: str, exit_code: int | None, node: str) -> list[Finding]:
    """Return a check for each connection that the pinger of a node reports."""
    checks = [_probe_check(probe, node) for probe in parse_probes(text)]
    if exit_code and all(check.severity is Severity.OK for check in checks):
        checks.append(Finding.of(PingerExited(node, exit_code)))
    return checks or [Finding.of(UnexpectedOutput(node))]


def _probe_check(probe: Probe, node: str) -> Finding:
    if probe.has_failed:
        return Finding.of(FailedPing(node, probe.text))
    return Finding.of(LossyPing(node, probe.text) if probe.lost else Ping(node, probe.text))
