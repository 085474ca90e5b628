"""Collect the reads of a kernel that failed, so that a result lists them as not checked."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ko_tui.backend.commands.follow.model import PathCapture
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.i18n import tr

FAILED_READ = "follow.not_checked"
NO_NFT = "follow.nftables_not_checked"
# The losses whose cause is unknown, and may be a rule that only nft lists.
_UNEXPLAINED = frozenset(
    f"follow.{key}"
    for key in (
        "gateway",
        "gateway_answer",
        "ignored",
        "ipsec_tunnel",
        "kernel",
        "kernel_interface",
        "no_answer",
        "not_accepted",
        "receiver_stack",
        "sender_stack",
        "switch",
        "undelivered",
        "vxlan_tunnel",
    )
)
_COLLECTED: ContextVar[list[Finding]] = ContextVar("unchecked")


@contextmanager
def collecting_unchecked(findings: list[Finding]) -> Iterator[None]:
    """Add to ``findings`` what is reported in the block, also by the threads of a ContextPool."""
    token = _COLLECTED.set(findings)
    try:
        yield
    finally:
        _COLLECTED.reset(token)


def report_unchecked(finding: Finding) -> None:
    """Add a finding to those of the enclosing :func:`collecting_unchecked`, once."""
    findings = _COLLECTED.get([])
    if finding not in findings:
        findings.append(finding)


def failed_read(name: str, reason: str) -> Finding:
    """Return that a read in the kernel of the pod or node ``name`` failed."""
    return Finding(Severity.UNKNOWN, FAILED_READ, tr("Not checked in {name}", name=name), reason, object=name)


def nftables_not_checked(name: str, node: str, command: str) -> Finding:
    """Return that the nftables rules of a pod or node were not read. ``command`` lists them on ``node``."""
    return Finding(
        Severity.UNKNOWN,
        NO_NFT,
        tr("The nftables rules of {name} were not checked", name=name),
        tr("Kube-OVN's image has no nft."),
        next_step=tr("On {node}, run: {command}", node=node, command=command),
        object=name,
    )


def has_failed_reads(path: PathCapture) -> bool:
    """Return whether a read failed that could have shown a loss."""
    return any(finding.key == FAILED_READ for finding in path.unread)


def relevant_unread(path: PathCapture) -> list[Finding]:
    """Return what could not be read. A missing nft matters only if packets fail for an unknown cause."""
    is_unexplained = path.loss.key in _UNEXPLAINED if path.loss else path.refused or not path.sent
    return [finding for finding in path.unread if is_unexplained or finding.key != NO_NFT]
