"""``ko-tui env-check``: find node settings that cause known problems.

The checks are those of kube-ovn dist/images/env-check.sh. That script prints prose and matches words anywhere in the
process list; here each check has a severity and the value that was found.
"""

import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Annotated, NamedTuple

from ko_tui.backend.access.cluster.all_nodes import node_runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import lacks_file
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.backend.commands.ko.node_checks import check_all_nodes
from ko_tui.backend.commands.query import Frontend, Need, Probe, Query, counting_checks, option
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.stack import NO_FORWARDING, Stack
from ko_tui.backend.model.finding import Finding, OnFindings, Report, plain_facts, quiet
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.ovn.output.kernel_statistics import parse_protocol_statistics
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

IPV4_SYSCTLS = "/proc/sys/net/ipv4"
GENEVE_PORT = 6081
# The names of security agents that are known to drop or rewrite packets.
_AGENTS = regex(r"^(firewalld|.*(?:qax|vmsec|defen[cs]e|security|safedog|safed?)\w*)$", re.IGNORECASE)
_HARMLESS = regex(r"^(?:systemd|polkit|gnome|apparmor)", re.IGNORECASE)


class Sysctl(NamedTuple):
    """A setting in IPV4_SYSCTLS, and the finding for its ``harmful`` value."""

    key: str
    harmful: str
    severity: Severity
    advice: str

    @property
    def name(self) -> str:
        return self.key.removeprefix("ipv4.")


SYSCTLS = (
    Sysctl(
        "ipv4.tcp_mtu_probing",
        "0",
        Severity.INFO,
        N_("Set it to 1, so that TCP adapts to a path with a smaller MTU."),
    ),
    Sysctl("ipv4.tcp_tw_recycle", "1", Severity.WARNING, N_("Set it to 0: it breaks NodePort Services.")),
)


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
        *(_ipv4_sysctl(run(pod, ("cat", f"{IPV4_SYSCTLS}/{item.name}")), item, node) for item in SYSCTLS),
        _checksum_errors(run(pod, ("cat", "/proc/net/snmp")), node),
        _dns_search(run(pod, ("cat", "/etc/resolv.conf")), node),
        # Only ovs-ovn sees the node's processes in every release; kube-ovn-cni does not in 1.14.16 to 1.14.22.
        _security_agents(run(ovs, ("ps", "-eo", "comm")), node),
    ]
    tunnel_ports = run(ovs, ("ovs-appctl", "--timeout=5", "tnl/ports/show"))
    udp_sockets = [run(pod, ("cat", file)) for file in ("/proc/net/udp", "/proc/net/udp6")]
    return [*checks, _geneve_listener(udp_sockets, tunnel_ports, node)]


def _cni_configuration(listing: CommandRun, node: str) -> Finding:
    """Check that Kube-OVN's is the only CNI configuration.

    Since Kube-OVN 1.13, kube-ovn-cni does not mount the node's directory, and has an empty one in its place. No run
    can read it there, so the check is skipped: "unknown" would set the exit status of every run.
    """
    result = partial(untyped_finding, key="cni.configuration", title=tr("CNI configuration"), object=node)
    if listing.exit_code != 0:
        return result(Severity.UNKNOWN, evidence=tr("/etc/cni/net.d cannot be read"))
    if not listing.stdout.strip():
        return result(
            Severity.SKIPPED,
            evidence=tr("not mounted in Kube-OVN 1.13 and later"),
            next_step=tr("On the node, run: ls /etc/cni/net.d"),
        )
    others = [
        name
        for name in listing.stdout.split()
        if "kube-ovn.conflist" not in name and not name.endswith((".d", ".bak"))
    ]
    facts = {"files": ", ".join(others)}
    if not others:
        return result(Severity.OK, evidence=tr("only Kube-OVN's"), facts=facts)
    advice = tr(
        "The kubelet uses the first file in alphabetical order. Check whether the other CNIs are still in use."
    )
    return result(
        Severity.INFO,
        evidence=tr("other files in /etc/cni/net.d: {files}", **facts),
        next_step=advice,
        facts=facts,
    )


def _forwarding(stack: Stack) -> Finding:
    result = partial(untyped_finding, key=NO_FORWARDING, title="ip_forward", object=stack.node)
    forwards = read_or(None, stack.forwards)
    if forwards is None:
        return result(Severity.UNKNOWN, evidence=tr("not readable"))
    if forwards:
        return result(Severity.OK, evidence="1", facts={"value": "1"})
    return result(
        Severity.INFO,
        evidence="0",
        effect=tr("Pods cannot leave the cluster through this node."),
        next_step=tr("Set it to 1: sysctl -w net.ipv4.ip_forward=1"),
        facts={"value": "0"},
    )


def _ipv4_sysctl(content: CommandRun, sysctl: Sysctl, node: str) -> Finding:
    value = content.stdout.strip()
    result = partial(untyped_finding, key=sysctl.key, title=sysctl.name, object=node, facts={"value": value})
    if value == sysctl.harmful:
        return result(sysctl.severity, evidence=value, next_step=tr(sysctl.advice))
    if value:
        return result(Severity.OK, evidence=value)
    if sysctl.name == "tcp_tw_recycle" and lacks_file(content):  # removed in Linux 4.12
        return result(Severity.OK, evidence=tr("this kernel no longer has it"))
    return result(Severity.UNKNOWN, evidence=tr("not readable"))


def _checksum_errors(snmp: CommandRun, node: str) -> Finding:
    """Check InCsumErrors in /proc/net/snmp (proc(5))."""
    result = partial(
        untyped_finding, key="checksum.errors", title=tr("Checksum errors (InCsumErrors)"), object=node
    )
    counts = parse_protocol_statistics(snmp.stdout)
    if not counts:
        return result(Severity.UNKNOWN, evidence=tr("/proc/net/snmp cannot be read"))
    errors = ", ".join(
        f"{name.partition('.')[0]} {count}"
        for name, count in counts.items()
        if count and name.endswith(".InCsumErrors")
    )
    if not errors:
        return result(Severity.OK, evidence=tr("none"), facts={"errors": errors})
    advice = tr(
        "If the count grows, turn off transmit checksum offload on the NIC that carries the traffic: "
        "ethtool -K NIC tx off."
    )
    return result(Severity.INFO, evidence=errors, next_step=advice, facts={"errors": errors})


def _dns_search(resolv_conf: CommandRun, node: str) -> Finding:
    """Check for public search domains."""
    result = partial(untyped_finding, key="dns.search", title=tr("DNS search domains"), object=node)
    if resolv_conf.exit_code != 0:
        return result(Severity.UNKNOWN, evidence=tr("/etc/resolv.conf cannot be read"))
    lines = [line for line in resolv_conf.stdout.splitlines() if line.startswith(("search", "domain"))]
    domains = [domain for line in lines for domain in line.split()[1:]]
    public = list(filter(_is_public_domain, domains))
    shown = ", ".join(public or domains) or tr("none")
    facts = plain_facts({"domains": shown})
    if not public:
        return result(Severity.OK, evidence=shown, facts=facts)
    advice = tr("Pods that use the node's DNS try these for every short name; check that this is intended.")
    return result(Severity.INFO, evidence=shown, next_step=advice, facts=facts)


def _is_public_domain(domain: str) -> bool:
    return domain in ("com", "net") or domain.rstrip(".").endswith((".com", ".net", ".org", ".cn"))


def _security_agents(processes: CommandRun, node: str) -> Finding:
    result = partial(untyped_finding, key="firewall.agents", title=tr("Security agents"), object=node)
    if processes.exit_code != 0:
        return result(Severity.UNKNOWN, evidence=tr("the process list cannot be read"))
    agents = sorted(
        {name for name in processes.stdout.split()[1:] if _AGENTS.match(name) and not _HARMLESS.match(name)}
    )
    names = ", ".join(agents)
    if not agents:
        return result(Severity.OK, evidence=tr("none detected"), facts={"agents": names})
    advice = tr("Make sure that they allow tunnel traffic.")
    return result(Severity.INFO, evidence=names, next_step=advice, facts={"agents": names})


def _geneve_listener(udp_sockets: Sequence[CommandRun], tunnel_ports: CommandRun, node: str) -> Finding:
    """Check that the kernel (/proc/net/udp) or Open vSwitch (tnl/ports/show) listens on the Geneve port."""
    result = partial(untyped_finding, key="geneve.port", title=tr("Geneve port (UDP 6081)"), object=node)
    program = ""
    if any(f":{GENEVE_PORT:04X} " in table.stdout for table in udp_sockets):
        program = tr("the kernel")
    elif f"({GENEVE_PORT})" in tunnel_ports.stdout or f"_sys_{GENEVE_PORT}" in tunnel_ports.stdout:
        program = "Open vSwitch"
    elif any(run.exit_code != 0 and not lacks_file(run) for run in (*udp_sockets, tunnel_ports)):
        evidence = tr("the sockets or the tunnel ports cannot be read")
        return result(Severity.UNKNOWN, evidence=evidence, facts={"program": ""})
    facts = plain_facts({"program": program})
    if program:
        return result(Severity.OK, evidence=tr("{program} is listening", program=program), facts=facts)
    advice = tr(
        "Expected with one node or another tunnel type. Otherwise check the ovs-ovn pod of this node."
    )
    return result(Severity.INFO, evidence=tr("no listener"), next_step=advice, facts=facts)
