"""The faults of pods that do not reach their gateway, DNS or the API server: for the cluster, and for one pod."""

from collections.abc import Sequence

from ko_tui.backend.commands.status.connections import TARGET_PHRASES, Target
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, plain_facts
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, abbreviate, join, plural, tr

MAX_NAMED = 3  # pods in the evidence
_PARTIAL_PHRASES = {**TARGET_PHRASES, "dns": N_("the DNS servers"), "api": N_("the API servers")}
_POD_TITLES = {
    "gateway": N_("cannot ping its gateway {destination}: {why}"),
    "dns": N_("cannot reach DNS: {why}"),
    "api": N_("cannot reach the API server: {why}"),
}
_PARTIAL_TITLES = {
    **_POD_TITLES,
    "dns": N_("reaches only some DNS servers: {why}"),
    "api": N_("reaches only some API servers: {why}"),
}


class _Loss(Fault, frozen=True):
    target: Target
    loss: ConnectionSummary

    @property
    def severity(self) -> Severity:
        return self.loss.severity

    @property
    def advice(self) -> str:
        return self.loss.advice


class Unreachable(_Loss, frozen=True):
    """The ``pods`` do not reach the ``targets``. The ``target`` and the ``loss`` are the first of them."""

    key_titles = tuple((f"unreachable.{target}", "{pod} cannot reach {names}") for target in TARGET_PHRASES)
    pods: list[str]
    targets: list[Target]
    in_doubt: int = 0  # the pods that are like a sample among them

    @property
    def key(self) -> str:
        return f"unreachable.{self.target}"

    @property
    def title(self) -> str:
        phrases = _PARTIAL_PHRASES if self.loss.is_partial else TARGET_PHRASES
        names = _either([tr(phrases[target]) for target in self.targets])
        count, values = len(self.pods), {"pod": self.loss.request.source, "names": names}
        if self.loss.is_partial:
            return plural(
                count,
                "{pod} reaches only some of {names}",
                "{count:,} pods reach only some of {names}",
                **values,
            )
        return plural(count, "{pod} cannot reach {names}", "{count:,} pods cannot reach {names}", **values)

    @property
    def named(self) -> str:
        return abbreviate(self.pods, MAX_NAMED)

    @property
    def evidence(self) -> str:
        if len(self.pods) == 1:
            return self.loss.why
        return tr(
            "{pods}. For {pod}: {why}", pods=self.named, pod=self.loss.request.source, why=self.loss.why
        )

    @property
    def impact(self) -> str:
        if not self.in_doubt:
            return ""
        return plural(
            self.in_doubt,
            "{count:,} more pod may be affected. Its routes were not checked.",
            "{count:,} more pods may be affected. Their routes were not checked.",
        )

    @property
    def about(self) -> str:
        return self.pods[0]

    @property
    def owner(self) -> ObjectRef | None:
        return self.loss.cause

    def facts(self) -> dict[str, object]:
        facts = {"count": len(self.pods), "pods": self.named, "why": self.loss.why, "reason": self.loss.key}  # type: ignore[for-output]
        return plain_facts(facts | {"targets": self.targets, "objects": self.pods, **self.loss.packet})


def _either(names: Sequence[str]) -> str:
    if len(names) == 1:
        return names[0]
    return tr("{first} or {last}", first=join(", ", names[:-1]), last=names[-1])


class PodLoss(_Loss, frozen=True):
    """A loss as the state of its pod."""

    key_titles = tuple((f"connection.{target}", title) for target, title in _POD_TITLES.items())

    @property
    def key(self) -> str:
        return f"connection.{self.target}"

    @property
    def title(self) -> str:
        return tr(self._template, **self._values)

    @property
    def evidence(self) -> str:
        return "" if "{why}" in self._template else self.loss.why

    def facts(self) -> dict[str, object]:
        return plain_facts(self._values)

    @property
    def _values(self) -> dict[str, object]:
        loss = self.loss
        cause = loss.cause or ObjectRef("", "")
        next_hop = cause.detail.rpartition(" via ")[2] if loss.flow_reason is Reason.MISROUTED else ""
        return {"why": loss.why, "hop": next_hop, "name": cause.path, **loss.packet}

    @property
    def _template(self) -> str:
        loss = self.loss
        if loss.is_separate:
            return N_("its VPC has no DNS")
        if loss.is_intended and loss.is_partial:
            return N_("some of its DNS servers are blocked by {name}")
        if loss.is_intended:
            return N_("DNS is blocked by {name}")
        if self.target == "dns" and not loss.is_partial and self._values["hop"]:
            return N_("cannot reach DNS: a static route diverts its queries to {hop}")
        return (_PARTIAL_TITLES if loss.is_partial else _POD_TITLES)[self.target]


def pod_state(target: Target, loss: ConnectionSummary) -> Finding | None:
    """Return a loss as the state of its pod. Of what a policy is meant to block, only DNS is worth showing."""
    return None if loss.is_intended and target != "dns" else Finding.of(PodLoss(target, loss))


def lost_target(finding: Finding) -> Target | None:
    """Return what a pod does not reach, if that is what a finding states."""
    return finding.fault.target if isinstance(finding.fault, PodLoss) else None


class Unverified(Fault, frozen=True):
    """Connections were not traced, or could not be read."""

    key = "paths.unverified"
    title: str
    severity: Severity
    evidence: str = ""
