"""``ko-tui diagnose``."""

from collections.abc import Iterator
from typing import Annotated, ClassVar

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.diagnose.checks import DiagnoseScope, diagnose
from ko_tui.backend.commands.ko.diagnose.pinger import validate_targets
from ko_tui.backend.commands.ko.diagnose.probes import diagnose_with_probes, plan_probe
from ko_tui.backend.commands.ko.diagnose.settings import DEFAULTS, DiagnoseSettings
from ko_tui.backend.commands.query import (
    Frontend,
    Live,
    Need,
    Probe,
    Query,
    argument,
    counting_checks,
    option,
)
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.commands.temporary.leftover_notes import offer_cleanup
from ko_tui.backend.model.finding import Report
from ko_tui.errors import UsageError
from ko_tui.ovn.addresses import is_plain_address
from ko_tui.texts.i18n import tr


class Diagnose(Query[ReportResult], frozen=True):
    """Check the health of Kube-OVN, and run env-check and tuning check on up to 5 nodes.
    The pingers of Kube-OVN send test packets, except with --no-probes or
    --read-only-strict. With --allow-write, and after you confirm, a NodePort Service (for a subnet: a server pod on
    each node) is created as a target, and removed afterwards."""

    scope: Annotated[DiagnoseScope, argument("")] = "all"
    target: Annotated[str, argument("a node, a subnet, or tcp-IP-PORT,udp-IP-PORT")] = ""
    no_probes: Annotated[bool, option("send no packets")] = False
    all: Annotated[bool, option("also list passed checks")] = False
    external_address: Annotated[
        tuple[str, ...], option("an address that the pingers also ping; may be repeated", metavar="IP")
    ] = ()
    skip_kube_proxy: Annotated[bool, option("do not check the DaemonSet of kube-proxy")] = False
    tcp_port: Annotated[int, option("of the server pods in a subnet (default: 8100)", metavar="PORT")] = 0
    udp_port: Annotated[int, option("of the server pods in a subnet (default: 8101)", metavar="PORT")] = 0

    requires: ClassVar = {
        "target": ("node", "subnet", "IPPorts"),
        **dict.fromkeys(("--tcp-port", "--udp-port"), ("subnet",)),
    }
    conflicts: ClassVar = {
        "--no-probes": ("--external-address", "--tcp-port", "--udp-port"),
        "--external-address": ("IPPorts",),
    }

    def needs(self) -> Iterator[Need]:
        if self.external_address:
            yield Live("diagnose --external-address")
            yield Probe(tr("--external-address sends packets"))

    def validate(self, options: SessionOptions) -> None:
        if self.scope != "all" and not self.target:
            raise UsageError(
                tr("diagnose {scope} needs a target.", scope=self.scope),
                tr("Specify a node, a subnet, or tcp-IP-PORT,udp-IP-PORT."),
            )
        if self.scope == "IPPorts":
            validate_targets(self.target)
        if not all(map(is_plain_address, self.external_address)):
            raise UsageError(tr("--external-address needs an IPv4 or IPv6 address."))
        if not all(0 <= port < 1 << 16 for port in (self.tcp_port, self.udp_port)):
            raise UsageError(tr("Ports are 1 to 65535."))

    @property
    def _settings(self) -> DiagnoseSettings:
        ports = (self.tcp_port or DEFAULTS.tcp_port, self.udp_port or DEFAULTS.udp_port)
        return DiagnoseSettings(self.external_address, self.skip_kube_proxy, *ports)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        offer_cleanup(cluster, frontend)
        may_create = cluster.options.mode == "allow-write" and cluster.live
        if may_create and not self.no_probes and self.scope != "IPPorts":
            return report_result(self._run_with_objects(cluster, cancel, frontend))
        if self.tcp_port or self.udp_port:
            frontend.note(
                tr("The ports are not tested: their server pods need --allow-write on a live cluster.")
            )
        with frontend.interruptible(tr("stopping; results so far:")), counting_checks() as on_checks:
            report = diagnose(
                cluster,
                self.scope,
                self.target,
                probes=not self.no_probes,
                settings=self._settings,
                on_checks=on_checks,
                cancel=cancel,
            )
        return report_result(report)

    def _run_with_objects(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> Report:
        plan = plan_probe(cluster, self.scope, self.target, self._settings)
        frontend.confirm(plan.effect, target=plan.target)
        with (
            frontend.interruptible(tr("stopping; removing the created objects")),
            counting_checks() as on_checks,
        ):
            return diagnose_with_probes(
                cluster, plan, on_checks=on_checks, on_text=frontend.note, cancel=cancel
            )
