"""``ko-tui env-check``: find node settings that cause known problems.

The checks are those of kube-ovn dist/images/env-check.sh. That script prints prose and matches words anywhere in the
process list; here each check has a severity and the value that was found.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Annotated

from ko_tui.backend.access.cluster.all_nodes import node_runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import lacks_file
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.backend.commands.ko.node_checks import NodeCheck, NodeSetting, check_all_nodes
from ko_tui.backend.commands.query import Frontend, Need, Probe, Query, counting_checks, option
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.stack import NO_FORWARDING, Stack
from ko_tui.backend.model.finding import Finding, OnFindings, Report, quiet
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.output.kernel_statistics import parse_protocol_statistics
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

IPV4_SYSCTLS = "/proc/sys/net/ipv4"
GENEVE_PORT = 6081
# The names of security agents that are known to drop or rewrite packets.
_AGENTS = regex(r"^(firewalld|.*(?:qax|vmsec|defen[cs]e|security|safedog|safed?)\w*)$", re.IGNORECASE)
_HARMLESS = regex(r"^(?:systemd|polkit|gnome|apparmor)", re.IGNORECASE)
SYSCTLS = {
    "tcp_mtu_probing": (
        "0",
        Severity.INFO,
        N_("Set it to 1, so that TCP adapts to a path with a smaller MTU."),
    ),
    "tcp_tw_recycle": ("1", Severity.WARNING, N_("Set it to 0: it breaks NodePort Services.")),
}
"""The settings in IPV4_SYSCTLS, each with its harmful value, and the severity and advice for that."""


class EnvCheck(Query[ReportResult], frozen=True):
    """Check the environment of every node: CNI files, kernel settings, checksums, DNS, agents, Geneve."""

    all: Annotated[bool, option("also list passed checks")] = False

    def needs(self) -> Iterator[Need]:
        yield Probe(tr("env-check runs ps and reads settings of each node"))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        with frontend.interruptible(tr("stopping; results so far:")), counting_checks() as on_checks:
            return report_result(env_check(cluster, on_checks=on_checks, cancel=cancel))


def env_check(cluster: Cluster, *, on_checks: OnFindings = quiet, cancel: Cancel | None = None) -> Report:
    """Check the environment of every node. ``on_checks`` gets the checks of each node as soon as it has finished."""
    return check_all_nodes(cluster, tr("Environment of the nodes"), check_node, on_checks, cancel)


def check_node(cluster: Cluster, node: str, pod: PodRef, cancel: Cancel | None = None) -> list[Finding]:
    """Return the checks of one node. Raises KoError if its pods do not respond."""
    run = node_runner(cluster, node, cancel)
    ovs = cluster.ovs(node)
    checks = [
        _cni_configuration(run(pod, ("ls", "/etc/cni/net.d")), node),
        _forwarding(Stack(current_model(cluster), node, "", 4)),
        *(_ipv4_sysctl(run(pod, ("cat", f"{IPV4_SYSCTLS}/{name}")), name, node) for name in SYSCTLS),
        _checksum_errors(run(pod, ("cat", "/proc/net/snmp")), node),
        _dns_search(run(pod, ("cat", "/etc/resolv.conf")), node),
        # Only ovs-ovn sees the node's processes in every release; kube-ovn-cni does not in 1.14.16 to 1.14.22.
        _security_agents(run(ovs, ("ps", "-eo", "comm")), node),
    ]
    tunnel_ports = run(ovs, ("ovs-appctl", "--timeout=5", "tnl/ports/show"))
    udp_sockets = [run(pod, ("cat", file)) for file in ("/proc/net/udp", "/proc/net/udp6")]
    return list(map(Finding.of, (*checks, _geneve_listener(udp_sockets, tunnel_ports, node))))


class CniFiles(NodeCheck, frozen=True):
    key = "cni.configuration"
    title = N_("CNI configuration")
    evidence = N_("only Kube-OVN's")
    files: str | None = None


class CniUnread(CniFiles, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("/etc/cni/net.d cannot be read")


class CniNotMounted(CniFiles, frozen=True):
    """kube-ovn-cni has an empty directory in place of the node's. "unknown" would set the exit status of every run."""

    severity = Severity.SKIPPED
    evidence = N_("not mounted in Kube-OVN 1.13 and later")
    advice = N_("On the node, run: ls /etc/cni/net.d")


class OtherCniFiles(CniFiles, frozen=True):
    severity = Severity.INFO
    evidence = N_("other files in /etc/cni/net.d: {files}")
    advice = N_(
        "The kubelet uses the first file in alphabetical order. Check whether the other CNIs are still in use."
    )


def _cni_configuration(listing: CommandRun, node: str) -> NodeCheck:
    if listing.exit_code != 0:
        return CniUnread(node)
    if not (names := listing.stdout.split()):
        return CniNotMounted(node)
    others = [name for name in names if "kube-ovn.conflist" not in name and not name.endswith((".d", ".bak"))]
    return OtherCniFiles(node, ", ".join(others)) if others else CniFiles(node, "")


class Forwarding(NodeSetting, frozen=True):
    key = NO_FORWARDING
    title = "ip_forward"


class ForwardingUnread(Forwarding, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("not readable")


class ForwardingOff(Forwarding, frozen=True):
    severity = Severity.INFO
    impact = N_("Pods cannot leave the cluster through this node.")
    advice = N_("Set it to 1: sysctl -w net.ipv4.ip_forward=1")


def _forwarding(stack: Stack) -> NodeCheck:
    forwards = read_or(None, stack.forwards)
    if forwards is None:
        return ForwardingUnread(stack.node)
    return Forwarding(stack.node, "1") if forwards else ForwardingOff(stack.node, "0")


class Sysctl(NodeCheck, frozen=True):
    key_titles = tuple((f"ipv4.{name}", name) for name in SYSCTLS)
    evidence = "{value}"
    title: str
    value: str = ""

    @property
    def key(self) -> str:
        return f"ipv4.{self.title}"


class HarmfulSysctl(Sysctl, frozen=True, kw_only=True):
    severity: Severity
    advice: str


class RemovedSysctl(Sysctl, frozen=True):
    evidence = N_("this kernel no longer has it")


class SysctlUnread(Sysctl, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("not readable")


def _ipv4_sysctl(content: CommandRun, name: str, node: str) -> NodeCheck:
    harmful, severity, advice = SYSCTLS[name]
    value = content.stdout.strip()
    if value == harmful:
        return HarmfulSysctl(node, name, value, severity=severity, advice=tr(advice))
    if value:
        return Sysctl(node, name, value)
    is_removed = name == "tcp_tw_recycle" and lacks_file(content)  # in Linux 4.12
    return RemovedSysctl(node, name) if is_removed else SysctlUnread(node, name)


class Checksums(NodeCheck, frozen=True):
    key = "checksum.errors"
    title = N_("Checksum errors (InCsumErrors)")
    evidence = N_("none")
    errors: str | None = None


class ChecksumsUnread(Checksums, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("/proc/net/snmp cannot be read")


class BadChecksums(Checksums, frozen=True):
    severity = Severity.INFO
    evidence = "{errors}"
    advice = N_(
        "If the count grows, turn off transmit checksum offload on the NIC that carries the traffic: "
        "ethtool -K NIC tx off."
    )


def _checksum_errors(snmp: CommandRun, node: str) -> NodeCheck:
    """Check InCsumErrors in /proc/net/snmp (proc(5))."""
    counts = parse_protocol_statistics(snmp.stdout)
    if not counts:
        return ChecksumsUnread(node)
    errors = ", ".join(
        f"{name.partition('.')[0]} {count}"
        for name, count in counts.items()
        if count and name.endswith(".InCsumErrors")
    )
    return BadChecksums(node, errors) if errors else Checksums(node, "")


class SearchDomains(NodeCheck, frozen=True):
    key = "dns.search"
    title = N_("DNS search domains")
    evidence = "{domains}"
    domains: str | None = None


class SearchUnread(SearchDomains, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("/etc/resolv.conf cannot be read")


class PublicDomains(SearchDomains, frozen=True):
    severity = Severity.INFO
    advice = N_("Pods that use the node's DNS try these for every short name; check that this is intended.")


def _dns_search(resolv_conf: CommandRun, node: str) -> NodeCheck:
    if resolv_conf.exit_code != 0:
        return SearchUnread(node)
    lines = [line for line in resolv_conf.stdout.splitlines() if line.startswith(("search", "domain"))]
    domains = [domain for line in lines for domain in line.split()[1:]]
    if public := list(filter(_is_public_domain, domains)):
        return PublicDomains(node, ", ".join(public))
    return SearchDomains(node, ", ".join(domains) or tr("none"))


def _is_public_domain(domain: str) -> bool:
    return domain in ("com", "net") or domain.rstrip(".").endswith((".com", ".net", ".org", ".cn"))


class Agents(NodeCheck, frozen=True):
    key = "firewall.agents"
    title = N_("Security agents")
    evidence = N_("none detected")
    agents: str | None = None


class AgentsUnread(Agents, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("the process list cannot be read")


class RunningAgents(Agents, frozen=True):
    severity = Severity.INFO
    evidence = "{agents}"
    advice = N_("Make sure that they allow tunnel traffic.")


def _security_agents(processes: CommandRun, node: str) -> NodeCheck:
    if processes.exit_code != 0:
        return AgentsUnread(node)
    agents = {
        name for name in processes.stdout.split()[1:] if _AGENTS.match(name) and not _HARMLESS.match(name)
    }
    return RunningAgents(node, ", ".join(sorted(agents))) if agents else Agents(node, "")


class GenevePort(NodeCheck, frozen=True):
    key = "geneve.port"
    title = N_("Geneve port (UDP 6081)")
    evidence = N_("{program} is listening")
    program: str = ""


class GeneveUnread(GenevePort, frozen=True):
    severity = Severity.UNKNOWN
    evidence = N_("the sockets or the tunnel ports cannot be read")


class NoGeneveListener(GenevePort, frozen=True):
    severity = Severity.INFO
    evidence = N_("no listener")
    advice = N_(
        "Expected with one node or another tunnel type. Otherwise check the ovs-ovn pod of this node."
    )


def _geneve_listener(udp_sockets: Sequence[CommandRun], tunnel_ports: CommandRun, node: str) -> NodeCheck:
    """Check that the kernel (/proc/net/udp) or Open vSwitch (tnl/ports/show) listens on the Geneve port."""
    if any(f":{GENEVE_PORT:04X} " in table.stdout for table in udp_sockets):
        return GenevePort(node, tr("the kernel"))
    if f"({GENEVE_PORT})" in tunnel_ports.stdout or f"_sys_{GENEVE_PORT}" in tunnel_ports.stdout:
        return GenevePort(node, "Open vSwitch")
    has_failed = any(run.exit_code != 0 and not lacks_file(run) for run in (*udp_sockets, tunnel_ports))
    return GeneveUnread(node) if has_failed else NoGeneveListener(node)
