"""``ko-tui tuning``: check the performance settings of the nodes, as Kube-OVN's performance guide lists them."""

import re
from collections.abc import Iterable, Iterator
from typing import Annotated, Any, ClassVar, Literal

from ko_tui.backend.access.cluster.all_nodes import node_runner
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import DEFAULT_NAMESPACE
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError, lacks_file, require_success
from ko_tui.backend.access.source import Cancel, PodRef, ProgramStartError
from ko_tui.backend.commands.ko.node_checks import NodeCheck, NodeSetting, check_all_nodes
from ko_tui.backend.commands.ko.tuning.kernel_modules import module_plan, remove_module
from ko_tui.backend.commands.query import Frontend, Live, Need, Probe, Query, Write, argument, option
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.model.facts.routes import Link, parse_links
from ko_tui.backend.model.facts.switch_ports import encap_settings
from ko_tui.backend.model.facts.tunnel_devices import mtu_facts
from ko_tui.backend.model.fault import Passed
from ko_tui.backend.model.finding import Finding, Report, quiet, unread
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.nodes.tunnels import MTU_KEY, SmallMtu
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, for_shell, tr
from ko_tui.util.regex import regex

GOVERNOR_FILE = "/sys/devices/system/cpu/cpu0/cpufreq/scaling_governor"
_GET_SETTINGS = ("ovs-vsctl", "--timeout=10", "get", "Open_vSwitch", ".", "other_config", "external_ids")
_OFFLOAD_ADVICE = {
    "tx-udp_tnl-segmentation": N_("Without it, the CPU has to segment tunnelled packets."),
    "generic-receive-offload": N_("Without it, every packet is processed individually."),
}
_DEVICE_NAME = regex(r"^[A-Za-z0-9_.-]{1,15}$")

TuningAction = Literal[
    "check",
    "install-fastpath",
    "local-install-fastpath",
    "remove-fastpath",
    "install-stt",
    "local-install-stt",
    "remove-stt",
]


class ModuleRemoved(Passed, frozen=True):
    key = "module.removed"
    title = N_("The module was removed")


class Tuning(Query[ReportResult], frozen=True):
    """Check the performance settings of each node. The kernel modules of Kube-OVN 1.10 to 1.12 (install-fastpath
    and others) are offered only on those releases; commands that need Docker are printed, not run."""

    action: Annotated[TuningAction, argument("")]
    system: Annotated[str, argument("centos7, centos8; centos for remove")] = ""
    arguments: Annotated[tuple[str, ...], argument("kernel-devel version")] = ()
    all: Annotated[bool, option("also list passed checks")] = False

    conflicts: ClassVar = {"check": ("system",)}
    requires: ClassVar = {"--all": ("check",)}

    @property
    def streams(self) -> bool:
        """The actions for kernel modules emit lines of text."""
        return self.action != "check"

    def needs(self) -> Iterator[Need]:
        if self.action != "check":
            yield Write(tr("tuning {action} changes files on every node", action=self.action))
            yield Live(f"tuning {self.action}")
        yield Probe(tr("tuning check runs ethtool on each node"))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        if self.action == "check":
            return report_result(tuning_check(cluster, cancel=cancel))
        commands = module_plan(cluster, self.action, self.system, self.arguments)
        if self.action.startswith("remove"):
            return self._remove(cluster, commands, frontend)
        frontend.emit(tr("Run these on a machine with Docker and the nodes' kernel headers:"))
        for command in commands:
            frontend.emit(f"  {for_shell(command)}")
        raise UsageError(
            tr("ko-tui does not start privileged containers. No changes were made."),
            tr("These commands do the same as kubectl ko."),
        )

    def _remove(self, cluster: Cluster, commands: list[str], frontend: Frontend) -> ReportResult:
        frontend.confirm("; ".join(commands), target=self.action)
        problems = remove_module(cluster, self.action, on_text=frontend.emit)
        for problem in problems:
            frontend.note(problem)
        failures = [unread(self.action, problem) for problem in problems]
        return report_result(Report(self.action, failures or [Finding.of(ModuleRemoved())]))


def tuning_check(cluster: Cluster, *, cancel: Cancel | None = None) -> Report:
    """Check the performance settings of every node."""
    return check_all_nodes(cluster, tr("Performance settings of the nodes"), check_settings, quiet, cancel)


def check_settings(cluster: Cluster, node: str, cni: PodRef, cancel: Cancel | None = None) -> list[Finding]:
    """Return the checks of one node. Raises KoError if its pods do not respond."""
    run = node_runner(cluster, node, cancel)
    checks: list[Finding] = []

    def read(pod: PodRef, *argv: str) -> str | None:
        """Return the output of a command; "" if the node lacks the feature, and None after adding its failure."""
        try:
            result = run(pod, argv)
            is_absent = (
                argv[0] == "cat" and lacks_file(result)
            ) or "Operation not supported" in result.stderr
            return "" if is_absent else require_success(result).stdout
        except (ProgramStartError, ToolFailedError) as error:
            checks.append(unread(" ".join(argv[:2]), error.what, about=node))
            return None

    if (governor := read(cni, "cat", GOVERNOR_FILE)) is not None:
        checks.append(Finding.of(_cpu_governor(governor.strip(), node)))
    settings = read(cluster.ovs(node), *_GET_SETTINGS)
    addresses = read(cni, "ip", "addr", "show")
    if settings is None or addresses is None:
        return checks
    encap = encap_settings(settings)
    links = parse_links(addresses)
    nic = _tunnel_nic(links, encap.get("ip", ""))
    if nic and (rings := read(cni, "ethtool", "-g", nic)) is not None:
        checks.append(Finding.of(_ring_buffers(rings, nic, node)))
    if nic and (features := read(cni, "ethtool", "-k", nic)):
        checks += _offloads(features, nic, node)
    checks.append(_mtu(mtu_facts(links, nic, encap.get("type", "geneve")), node))
    return [*checks, Finding.of(SwitchSettings(node, settings.partition("\n")[0].strip()))]


class SwitchSettings(NodeSetting, frozen=True):
    key = "ovs.other_config"
    title = N_("Open vSwitch settings")


def _tunnel_nic(links: Iterable[Link], address: str) -> str:
    """Return the device that has a node's tunnel address; "" if there is none with a valid name."""
    name = next((link.name for link in links if address in link.addresses), "")
    return name if _DEVICE_NAME.match(name) else ""


class Governor(NodeSetting, frozen=True):
    key = "cpu.governor"
    title = N_("CPU frequency governor")


class NoGovernor(Governor, frozen=True):
    severity = Severity.SKIPPED
    evidence = N_("no frequency scaling here (a virtual machine?)")


class SlowGovernor(Governor, frozen=True):
    severity = Severity.INFO
    advice = N_("Set it to performance: cpupower frequency-set -g performance.")


def _cpu_governor(governor: str, node: str) -> NodeCheck:
    if not governor:
        return NoGovernor(node)
    return Governor(node, governor) if governor == "performance" else SlowGovernor(node, governor)


class Rings(NodeCheck, frozen=True):
    key = "nic.ring"
    title = N_("Ring buffers")
    evidence = N_("{nic}: at their maximum")
    nic: str
    low: str | None = None


class RingsNotReported(Rings, frozen=True):
    severity = Severity.SKIPPED
    evidence = N_("{nic}: not reported")


class SmallRings(Rings, frozen=True):
    evidence = N_("{nic}: {low}")
    advice = N_("Raise them on busy nodes: ethtool -G {nic} rx N tx N.")


def _ring_buffers(output: str, nic: str, node: str) -> NodeCheck:
    """Check the output of ``ethtool -g``, which has the maximums first and then the current settings."""
    maximums, _, current = output.partition("Current hardware settings")
    limits = _ring_sizes(maximums)
    if not limits:
        return RingsNotReported(node, nic)
    too_small = [
        tr("{which} {size} of {limit}", which=direction, size=size, limit=limits[direction])
        for direction, size in _ring_sizes(current).items()
        if size < limits.get(direction, 0)
    ]
    return SmallRings(node, nic, ", ".join(too_small)) if too_small else Rings(node, nic, "")


def _ring_sizes(section: str) -> dict[str, int]:
    return {
        direction: int(size) for direction, size in re.findall(r"^(RX|TX):\s+(\d+)", section, re.MULTILINE)
    }


class Offload(NodeCheck, frozen=True):
    key_titles = tuple((f"offload.{name}", name) for name in _OFFLOAD_ADVICE)
    evidence = "{nic}: {state}"
    title: str
    nic: str
    state: str

    @property
    def key(self) -> str:
        return f"offload.{self.title}"

    @property
    def advice(self) -> str:
        return "" if self.state == "on" else tr(_OFFLOAD_ADVICE[self.title])


def _offloads(output: str, nic: str, node: str) -> list[Finding]:
    """Check the output of ``ethtool -k``."""
    states = dict(re.findall(r"^\s*([\w-]+): (on|off)", output, re.MULTILINE))
    return [Finding.of(Offload(node, name, nic, states[name])) for name in _OFFLOAD_ADVICE if name in states]


class TunnelMtu(NodeCheck, frozen=True):
    key = MTU_KEY
    title = N_("MTU of ovn0")
    evidence = N_("{inner} over {nic} with {outer}")
    inner: int
    nic: str
    outer: int
    highest: int

    def facts(self) -> dict[str, object]:
        return {"node": self.about, **super().facts()}


class UnknownMtu(TunnelMtu, frozen=True):
    severity = Severity.SKIPPED
    evidence = N_("ovn0 or the tunnel's NIC was not found here")


def _mtu(facts: dict[str, Any], node: str) -> Finding:
    """Check that the tunnel device can carry the largest packets of pods."""
    mtu = TunnelMtu(node, **facts)
    if not (mtu.inner and mtu.outer):
        return Finding.of(UnknownMtu(node, **facts))
    if mtu.inner > mtu.highest:
        return finding_of(SmallMtu(NodeSubject.named(node), **facts), DEFAULT_NAMESPACE)
    return Finding.of(mtu)
