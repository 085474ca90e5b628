"""``ko-tui diagnose``."""

from __future__ import annotations

from typing import Annotated, ClassVar

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.diagnose.checks import DiagnoseScope, diagnose
from ko_tui.backend.commands.ko.diagnose.pinger import validate_targets
from ko_tui.backend.commands.ko.diagnose.probes import diagnose_with_probes, plan_probe
from ko_tui.backend.commands.query import Frontend, Query, argument, counting_checks, option
from ko_tui.backend.commands.report_result import ReportResult, report_result
from ko_tui.backend.commands.temporary.leftover_notes import offer_cleanup
from ko_tui.backend.model.finding import Report
from ko_tui.errors import UsageError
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

    requires: ClassVar = {"target": ("node", "subnet", "IPPorts")}

    def validate(self, options: SessionOptions) -> None:
        if self.scope != "all" and not self.target:
            raise UsageError(
                tr("diagnose {scope} needs a target.", scope=self.scope),
                tr("Specify a node, a subnet, or tcp-IP-PORT,udp-IP-PORT."),
            )
        if self.scope == "IPPorts":
            validate_targets(self.target)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReportResult:
        offer_cleanup(cluster, frontend)
        may_create = cluster.options.mode == "allow-write" and cluster.live
        if may_create and not self.no_probes and self.scope != "IPPorts":
            return report_result(self._run_with_objects(cluster, cancel, frontend))
        with frontend.interruptible(tr("stopping; results so far:")), counting_checks() as on_checks:
            report = diagnose(
                cluster,
                self.scope,
                self.target,
                probes=not self.no_probes,
                on_checks=on_checks,
                cancel=cancel,
            )
        return report_result(report)

    def _run_with_objects(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> Report:
        plan = plan_probe(cluster, self.scope, self.target)
        frontend.confirm(plan.effect, target=plan.target)
        with (
            frontend.interruptible(tr("stopping; removing the created objects")),
            counting_checks() as on_checks,
        ):
            return diagnose_with_probes(
                cluster, plan, on_checks=on_checks, on_text=frontend.note, cancel=cancel
            )
