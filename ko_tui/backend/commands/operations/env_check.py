"""``ko-tui env-check``: find node settings that cause known problems.

The checks are those of kube-ovn dist/images/env-check.sh. That script prints prose and matches words anywhere in the
process list; here each check has a severity and the value that was found.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Annotated

from ko_tui.backend.access.cluster.all_nodes import node_runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import lacks_file
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.backend.commands.operations.node_checks import check_all_nodes
from ko_tui.backend.commands.query import Frontend, Need, Probe, Query, counting_checks, option
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.finding import Finding, OnFindings, Report, make_finding, quiet
from ko_tui.i18n import tr
from ko_tui.ovn.output.kernel_statistics import parse_protocol_statistics
from ko_tui.util.regex import regex

IPV4_SYSCTLS = "/proc/sys/net/ipv4"
HARMFUL_VALUES = {"ip_forward": "0", "tcp_mtu_probing": "0", "tcp_tw_recycle": "1"}  # in IPV4_SYSCTLS
GENEVE_PORT = 6081
# The names of security agents that are known to drop or rewrite packets.
_AGENTS = regex(r"^(firewalld|.*(?:qax|vmsec|defen[cs]e|security|safedog|safed?)\w*)$", re.IGNORECASE)
_HARMLESS = regex(r"^(?:systemd|polkit|gnome|apparmor)", re.IGNORECASE)


class EnvCheck(Query[ReportResult], frozen=True):
    """Check the environment of every node: CNI files, kernel settings, checksums, DNS, agents, Geneve."""

    all: Annotated[bool, option("also list passed checks")] = False

    def needs(self) -> Iterator[Need]:
        yield Probe(tr("env-check runs ps and reads settings of each node"))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        with frontend.interruptible(tr("stopping; results so far:")), counting_checks(frontend) as on_checks:
            return report_result(env_check(cluster, on_checks=on_checks, cancel=cancel))


def env_check(cluster: Cluster, *, on_checks: OnFindings = quiet, cancel: Cancel | None = None) -> Report:
    """Check the environment of every node. ``on_checks`` gets the checks of each node as soon as it has finished."""
    return check_all_nodes(cluster, tr("Environment of the nodes"), check_node, on_checks, cancel)


def check_node(cluster: Cluster, node: str, cni: PodRef, cancel: Cancel | None = None) -> list[Finding]:
    """Return the checks of one node. Raises KoError if its pods do not respond."""
    run = node_runner(cluster, node, cancel)
    ovs = cluster.ovs(node)
    checks = [
        _cni_configuration(run(cni, ("ls", "/etc/cni/net.d")), node),
        *(_ipv4_sysctl(run(cni, ("cat", f"{IPV4_SYSCTLS}/{name}")), name, node) for name in HARMFUL_VALUES),
        _checksum_errors(run(cni, ("cat", "/proc/net/snmp")), node),
        _dns_search(run(cni, ("cat", "/etc/resolv.conf")), node),
        # Only ovs-ovn sees the node's processes in every release; kube-ovn-cni does not in 1.14.16 to 1.14.22.
        _security_agents(run(ovs, ("ps", "-eo", "comm")), node),
    ]
    tunnel_ports = run(ovs, ("ovs-appctl", "--timeout=5", "tnl/ports/show"))
    udp_sockets = [run(cni, ("cat", file)) for file in ("/proc/net/udp", "/proc/net/udp6")]
    return [*checks, _geneve_listener(udp_sockets, tunnel_ports, node)]


def _cni_configuration(listing: CommandRun, node: str) -> Finding:
    """Check that Kube-OVN's is the only CNI configuration.

    Since Kube-OVN 1.13 the pod does not mount the node's directory, and has an empty one in its place. No run
    can read it there, so the check is skipped: "unknown" would set the exit status of every run.
    """
    if listing.exit_code != 0:
        return make_finding("cni.configuration", "unknown", about=node)
    if not listing.stdout.strip():
        return make_finding("cni.configuration", "skipped", about=node)
    others = [
        name
        for name in listing.stdout.split()
        if "kube-ovn.conflist" not in name and not name.endswith((".d", ".bak"))
    ]
    return make_finding("cni.configuration", "" if others else "ok", about=node, files=", ".join(others))


def _ipv4_sysctl(content: CommandRun, name: str, node: str) -> Finding:
    value = content.stdout.strip()
    if not value:
        is_removed = name == "tcp_tw_recycle" and lacks_file(content)  # in Linux 4.12
        return make_finding(f"ipv4.{name}", "absent" if is_removed else "unknown", about=node, value=value)
    return make_finding(
        f"ipv4.{name}", "" if value == HARMFUL_VALUES[name] else "ok", about=node, value=value
    )


def _checksum_errors(snmp: CommandRun, node: str) -> Finding:
    """Check InCsumErrors in /proc/net/snmp (proc(5))."""
    counts = parse_protocol_statistics(snmp.stdout)
    if not counts:
        return make_finding("checksum.errors", "unknown", about=node)
    errors = ", ".join(
        f"{name.partition('.')[0]} {count}"
        for name, count in counts.items()
        if count and name.endswith(".InCsumErrors")
    )
    return make_finding("checksum.errors", "" if errors else "ok", about=node, errors=errors)


def _dns_search(resolv_conf: CommandRun, node: str) -> Finding:
    """Check for public search domains."""
    if resolv_conf.exit_code != 0:
        return make_finding("dns.search", "unknown", about=node)
    lines = [line for line in resolv_conf.stdout.splitlines() if line.startswith(("search", "domain"))]
    domains = [domain for line in lines for domain in line.split()[1:]]
    public = list(filter(_is_public_domain, domains))
    return make_finding(
        "dns.search", "" if public else "ok", about=node, domains=", ".join(public or domains) or tr("none")
    )


def _is_public_domain(domain: str) -> bool:
    return domain in ("com", "net") or domain.rstrip(".").endswith((".com", ".net", ".org", ".cn"))


def _security_agents(processes: CommandRun, node: str) -> Finding:
    if processes.exit_code != 0:
        return make_finding("firewall.agents", "unknown", about=node)
    agents = sorted(
        {name for name in processes.stdout.split()[1:] if _AGENTS.match(name) and not _HARMLESS.match(name)}
    )
    return make_finding("firewall.agents", "" if agents else "ok", about=node, agents=", ".join(agents))


def _geneve_listener(udp_sockets: Sequence[CommandRun], tunnel_ports: CommandRun, node: str) -> Finding:
    """Check that the kernel (/proc/net/udp) or Open vSwitch (tnl/ports/show) listens on the Geneve port."""
    program = ""
    if any(f":{GENEVE_PORT:04X} " in table.stdout for table in udp_sockets):
        program = tr("the kernel")
    elif f"({GENEVE_PORT})" in tunnel_ports.stdout or f"_sys_{GENEVE_PORT}" in tunnel_ports.stdout:
        program = "Open vSwitch"
    elif any(run.exit_code != 0 and not lacks_file(run) for run in (*udp_sockets, tunnel_ports)):
        return make_finding("geneve.port", "unknown", about=node, program=program)
    return make_finding("geneve.port", "ok" if program else "", about=node, program=program)
