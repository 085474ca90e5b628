"""Trace the gateway check of the pods that the CNI plugin fails to connect."""

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import Merged
from ko_tui.backend.model.session_state import TracedExplanations, state_since_refresh
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed
from ko_tui.backend.paths.trace.gateway_check import failed_gateway_check
from ko_tui.texts.i18n import join, tr

MAX_TRACED = 5  # findings


class _Checks(TracedExplanations[Finding | None]):
    """The gateway check of the first pod of each finding."""


def with_gateway_checks(cluster: Cluster, findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings, with the cause in those of a failed gateway check."""
    errors = {each: each.fault.error for each in findings if isinstance(each.fault, SetupFailed)}
    failed = list(errors)[:MAX_TRACED]
    checks = state_since_refresh(cluster, _Checks)
    checks.keep_only(failed)
    explained = {}
    for finding in failed:
        step = run_check(
            checks.of, finding, partial(read_or, None, _trace, cluster, finding, errors[finding])
        )
        if isinstance(step, Crash):
            return [*findings, step]
        if step:
            seen = join(" ", (tr("{text}.", text=step.title), step.evidence))
            if (merged := finding.detail(Merged)) and merged.count > 1:
                seen = tr("{name}: {text}", name=finding.object, text=seen)
            explained[finding] = replace(finding, evidence=seen, next_step=step.next_step, cause=step.cause)
    return [explained.get(finding, finding) for finding in findings]


def _trace(cluster: Cluster, finding: Finding, error: str) -> Finding | None:
    model = current_model(cluster)
    pod = model.object(Pod, finding.object)
    return failed_gateway_check(model, pod, error) if pod else None
