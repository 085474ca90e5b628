"""``kubectl ko env-check`` and ``tuning check``, typed and quiet: every node at once.

The original (kube-ovn dist/images/env-check.sh) prints prose and matches words anywhere in the process list; here
each group gives a level with the value that was found.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable
from contextlib import suppress
from itertools import pairwise
from typing import Any

from ko_tui.backend.cluster.all_nodes import map_parallel, node_runner
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import CNI, is_ready, node_of, tool_container
from ko_tui.backend.cluster.routes import Link, parse_links
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.finding import Finding, OnFindings, OnText, Report, make_finding, quiet, unread
from ko_tui.backend.source import NODES, Cancel, ForbiddenError, NotInSnapshotError, PodRef
from ko_tui.errors import ClusterError, KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.util.regex import regex

IPV4 = "/proc/sys/net/ipv4"
HARMFUL = {"ip_forward": "0", "tcp_mtu_probing": "0", "tcp_tw_recycle": "1"}  # values of settings in IPV4
GENEVE_PORT = 6081
# Names of agents that are known to drop or rewrite packets behind Kube-OVN's back.
_AGENTS = regex(r"^(firewalld|.*(?:qax|vmsec|defen[cs]e|security|safedog|safed?)\w*)$", re.IGNORECASE)
_HARMLESS = regex(r"^(?:systemd|polkit|gnome|apparmor)", re.IGNORECASE)


def env_check(
    cluster: Cluster, *, tuning: bool = False, on_checks: OnFindings = quiet, cancel: Cancel | None = None
) -> Report:
    """Check the environment of every node, or with ``tuning`` its performance settings, through its kube-ovn-cni pod.

    ``on_checks`` gets each node's checks as they come. Nodes without a ready pod and nodes that do not respond are
    unknown.
    """
    check = check_node
    title = tr("Environment of the nodes")
    if tuning:
        check = check_settings
        title = tr("Performance settings of the nodes")
    report = Report(title)

    def take(checks: list[Finding]) -> None:
        report.checks += checks
        on_checks(checks)

    def silent(node: str, why: str) -> None:
        take([unread(tr("kube-ovn-cni"), why, about=node)])

    pods = {node_of(p): p for p in cluster.app_pods(CNI)}
    nodes: set[str] = set()
    with suppress(ForbiddenError):
        nodes = {node.name for node in cluster.source.list(NODES).items}
    for node, pod in pods.items():
        if not is_ready(pod):
            silent(node, tr("{name} is not ready", name=pod.name))
    for node in sorted(nodes - pods.keys()):
        silent(node, tr("no kube-ovn-cni pod runs there"))
    ready = [(node, tool_container(pod, CNI)) for node, pod in pods.items() if is_ready(pod)]
    answers = map_parallel(ready, lambda place: check(cluster, *place, cancel), cancel=cancel)
    answered = 0
    saved = True
    for answered, ((node, _), answer) in enumerate(answers, 1):  # noqa: B007
        if isinstance(answer, NotInSnapshotError):
            saved = False
        elif isinstance(answer, KoError):
            silent(node, answer.what)
        else:
            take(answer)
    if not saved:
        take([make_finding("saved.cluster", checks=title)])
    if cancel is not None and cancel.cancelled:
        take([make_finding("stopped", "nodes", answered=answered, count=len(ready))])
    return report


def check_node(cluster: Cluster, node: str, cni: PodRef, cancel: Cancel | None = None) -> list[Finding]:
    """Return the six groups of checks for one node. Raises the source's errors when its pod does not respond."""
    run = node_runner(cluster, node, cancel)

    def ask(*argv: str) -> CommandRun:
        return run(cni, argv)

    checks = [
        cni_configuration(ask("ls", "/etc/cni/net.d"), node),
        *(ipv4_setting(ask("cat", f"{IPV4}/{name}"), name, node) for name in HARMFUL),
        checksum_errors(ask("cat", "/proc/net/snmp"), node),
        dns_search(ask("cat", "/etc/resolv.conf"), node),
        agents(ask("ps", "-eo", "comm"), node),
    ]
    tunnels = run(cluster.ovs(node), ("ovs-appctl", "--timeout=5", "tnl/ports/show"))
    checks.append(geneve(ask("cat", "/proc/net/udp"), ask("cat", "/proc/net/udp6"), tunnels, node))
    return checks


def cni_configuration(run: CommandRun, node: str) -> Finding:
    """Check that Kube-OVN's is the only CNI configuration; ``run`` lists the directory."""
    files = run.stdout.split()
    others = [f for f in files if "kube-ovn.conflist" not in f and not f.endswith((".d", ".bak"))]
    case = "warning" if run.exit_code != 0 else "" if others else "ok"
    return make_finding("cni.configuration", case, about=node, files=", ".join(others))


def ipv4_setting(run: CommandRun, name: str, node: str) -> Finding:
    """Check a setting of HARMFUL; newer kernels have no tcp_tw_recycle."""
    value = run.stdout.strip()
    case = "" if value == HARMFUL[name] else "ok" if value else "absent"
    return make_finding(f"ipv4.{name}", case, about=node, value=value)


def checksum_errors(run: CommandRun, node: str) -> Finding:
    """Check InCsumErrors in /proc/net/snmp (proc(5)), which has a line of names and one of values a protocol."""
    counts: dict[str, int] = {}
    for names, values in pairwise(run.stdout.splitlines()):
        protocol = names.partition(":")[0]
        if values.startswith(f"{protocol}:"):
            count = dict(zip(names.split()[1:], values.split()[1:], strict=False)).get("InCsumErrors", "0")
            if count.isdigit():
                counts[protocol] = int(count)
    errors = ", ".join(f"{protocol} {count}" for protocol, count in counts.items() if count)
    case = "unknown" if not counts else "" if errors else "ok"
    return make_finding("checksum.errors", case, about=node, errors=errors)


def dns_search(run: CommandRun, node: str) -> Finding:
    """Check /etc/resolv.conf for public search domains."""
    lines = [line.split() for line in run.stdout.splitlines() if line.startswith(("search", "domain"))]
    domains = [domain for line in lines for domain in line[1:]]
    public = [
        d for d in domains if d.rstrip(".").endswith((".com", ".net", ".org", ".cn")) or d in ("com", "net")
    ]
    case = "unknown" if run.exit_code != 0 else "" if public else "ok"
    names = ", ".join(public or domains) or tr("none")
    return make_finding("dns.search", case, about=node, domains=names)


def agents(run: CommandRun, node: str) -> Finding:
    """Check the process list for security agents that drop or rewrite packets."""
    names = sorted({n for n in run.stdout.split()[1:] if _AGENTS.match(n) and not _HARMLESS.match(n)})
    case = "unknown" if run.exit_code != 0 else "" if names else "ok"
    return make_finding("firewall.agents", case, about=node, agents=", ".join(names))


def geneve(udp: CommandRun, udp6: CommandRun, tunnels: CommandRun, node: str) -> Finding:
    """Check that the kernel (/proc/net/udp) or Open vSwitch listens on the Geneve port."""
    socket = f":{GENEVE_PORT:04X} "
    program = ""
    if socket in udp.stdout or socket in udp6.stdout:
        program = tr("the kernel")
    elif f"({GENEVE_PORT})" in tunnels.stdout or f"_sys_{GENEVE_PORT}" in tunnels.stdout:
        program = "Open vSwitch"
    return make_finding("geneve.port", "ok" if program else "", about=node, program=program)


# -- Performance settings --
# ``kubectl ko tuning`` existed from Kube-OVN 1.10 to 1.12: it compiled a kernel module in a privileged container on the
# machine of the administrator and copied the result into each kube-ovn-cni pod. That is offered only where the images
# are that old. The checks are those of Kube-OVN's performance guide: CPU frequency governor, NIC ring buffers,
# offloads,
# MTU, and the settings of Open vSwitch.


GOVERNOR = "/sys/devices/system/cpu/cpu0/cpufreq/scaling_governor"
ACTIONS = tuple(
    f"{do}-{what}" for what in ("fastpath", "stt") for do in ("install", "local-install", "remove")
)
FASTPATH = "/tmp/kube_ovn_fastpath.ko"
OVERHEAD = {"geneve": 58, "vxlan": 50, "stt": 72}  # bytes that a tunnel adds to a packet, over IPv4
_NIC = regex(r"^[A-Za-z0-9_.-]{1,15}$")
_VERSION = regex(r":v?(\d+)\.(\d+)")


class TooNew(ClusterError):
    """The release no longer has what was asked for."""

    title = N_("Not supported by this Kube-OVN release")

    exit_code = 2


def check_settings(cluster: Cluster, node: str, cni: PodRef, cancel: Cancel | None = None) -> list[Finding]:
    """Raises the typed errors of the source when the node cannot be asked."""
    run_there = node_runner(cluster, node, cancel)

    def ask(*argv: str) -> str:
        run = run_there(cni, argv)
        return run.stdout if run.exit_code == 0 else ""

    value = ask("cat", GOVERNOR).strip()
    case = "skipped" if not value else "ok" if value == "performance" else ""
    checks = [make_finding("cpu.governor", case, about=node, value=value)]
    # The NIC that carries the tunnels, as kube-ovn-cni recorded it on the node.
    nic = cluster.source.get(NODES, "", node).annotations.get("ovn.kubernetes.io/tunnel_interface", "")
    nic = nic if _NIC.match(nic) else ""
    if nic:
        checks += [
            ring(ask("ethtool", "-g", nic), nic, node),
            *offloads(ask("ethtool", "-k", nic), nic, node),
        ]
    checks.append(mtu(mtu_facts(parse_links(ask("ip", "link", "show")), nic), node))
    words = ("ovs-vsctl", "--timeout=10", "get", "Open_vSwitch", ".", "other_config")
    settings = run_there(cluster.ovs(node), words)
    checks.append(make_finding("ovs.other_config", about=node, value=settings.stdout.strip() or "{}"))
    return checks


def ring(text: str, nic: str, node: str) -> Finding:
    """Check the ring buffers in ``ethtool -g``: maximums first, then "Current hardware settings"."""
    most, _, now = text.partition("Current hardware settings")
    limits, sizes = (dict(re.findall(r"^(RX|TX):\s+(\d+)", part, re.MULTILINE)) for part in (most, now))
    low = [
        tr("{which} {size} of {limit}", which=which, size=size, limit=limits[which])
        for which, size in sizes.items()
        if int(size) < int(limits.get(which, 0))
    ]
    case = "skipped" if not limits else "" if low else "ok"
    return make_finding("nic.ring", case, about=node, nic=nic, low=", ".join(low))


def offloads(text: str, nic: str, node: str) -> list[Finding]:
    states = dict(re.findall(r"^\s*([\w-]+): (on|off)", text, re.MULTILINE))
    return [
        make_finding(
            f"offload.{name}", "ok" if states[name] == "on" else "", about=node, nic=nic, state=states[name]
        )
        for name in ("tx-udp_tnl-segmentation", "generic-receive-offload")
        if name in states
    ]


def mtu_facts(links: Iterable[Link], nic: str, protocol: str = "geneve") -> dict[str, Any]:
    """Return the MTU of pods and of the device of the tunnels, 0 for none, and the highest that pods may have."""
    sizes = {link.name: link.mtu for link in links}
    outer = sizes.get(nic, 0)
    return {"inner": sizes.get("ovn0", 0), "nic": nic, "outer": outer, "highest": outer - OVERHEAD[protocol]}


def mtu(facts: dict[str, Any], node: str) -> Finding:
    """Check that the device of the tunnels takes the largest packets of pods."""
    case = "ok" if facts["inner"] <= facts["highest"] else ""
    case = case if facts["inner"] and facts["outer"] else "skipped"
    return make_finding("mtu.ovn0", case, about=node, node=node, **facts)


def module_plan(cluster: Cluster, action: str, system: str, arguments: tuple[str, ...] = ()) -> list[str]:
    """Return the commands of an old tuning action as kubectl-ko ran them; those with Docker run on this machine.

    Raises TooNew on other releases and UsageError for an unknown system.
    """
    (major, minor), whole = release(cluster)
    if major != 1 or not 10 <= minor <= 12:
        raise TooNew(
            tr(
                "Kube-OVN here is {major}.{minor}; {action} existed from 1.10 to 1.12.",
                major=major,
                minor=minor,
                action=action,
            ),
            tr("Use ko-tui tuning check to read each node's performance settings."),
        )
    systems = ("centos",) if action.startswith("remove") else ("centos7", "centos8")
    if system not in systems:
        raise UsageError(
            tr("{system!r} is not a system for {action}.", system=system, action=action),
            tr("Use {systems}.", systems=" or ".join(systems)),
        )
    version = f"v{whole.rpartition(':')[2].removeprefix('v')}"
    registry = whole.rpartition("/")[0] or "kubeovn"
    kind = "stt" if "stt" in action else "centos"
    how = "local-install" if action.startswith("local") else "install"
    what = "/tmp/openvswitch-kmod*.rpm" if kind == "stt" else FASTPATH
    if action.startswith("remove"):
        return [f"rm -f {what}   (in every kube-ovn-cni pod)"]
    mounts = "-v /lib/modules:/lib/modules -v /usr/src:/usr/src -v /tmp:/tmp"
    words = " ".join(("./module.sh", kind, how, *arguments))
    image = shlex.quote(f"{registry}/{system}-compile:{version}")
    return [
        f"docker run --rm --privileged {mounts} {image} bash -c {shlex.quote(words)}",
        *(
            f"for file in {what}; do kubectl cp -n {shlex.quote(pod.namespace)} -c {pod.container} "
            f'"$file" {shlex.quote(pod.name)}:"$file"; done'
            for pod in (tool_container(each, CNI) for each in cluster.app_pods(CNI))
        ),
    ]


def remove_module(cluster: Cluster, action: str, *, on_text: OnText = quiet) -> list[str]:
    """Remove the module's files from every kube-ovn-cni pod and return what failed."""
    files: tuple[str, ...] = (FASTPATH,)
    failed: list[str] = []
    for pod in cluster.app_pods(CNI):
        if not is_ready(pod):
            failed.append(tr("{name} is not ready", name=pod.name))
            continue
        where = tool_container(pod, CNI)
        if action == "remove-stt":
            listed = cluster.run(where, ("find", "/tmp", "-maxdepth", "1", "-name", "openvswitch-kmod*.rpm"))
            files = tuple(line for line in listed.stdout.split() if line.startswith("/tmp/openvswitch-kmod"))
        if files:
            run = cluster.run(where, ("rm", "-f", *files), writes=True)
            if run.exit_code != 0:
                failed.append(f"{pod.name}: {run.stderr.strip()}")
        on_text(
            tr(
                "{name}: {files}",
                name=pod.name,
                files=", ".join(files) or tr("nothing to remove"),
            )
        )
    return failed


def release(cluster: Cluster) -> tuple[tuple[int, int], str]:
    """Return Kube-OVN's release, and the image of kube-ovn-cni that tells it. Raises TooNew when the tag has none."""
    for pod in cluster.app_pods(CNI):
        for container in pod.spec.get("containers") or []:
            image = str(container.get("image") or "")
            match = _VERSION.search(image)
            if match:
                return (int(match[1]), int(match[2])), image
    raise TooNew(
        tr("The Kube-OVN release cannot be derived from its images."),
        tr("Kernel modules are for 1.10 to 1.12 only."),
    )
