"""Show where the records of a pod's addresses disagree."""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of, noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.ports.records import NicRecords, check_records


def differing_records(model: Model, nics: Sequence[Endpoint]) -> list[Finding]:
    """Return a finding for each NIC whose records disagree. The table in its facts replaces its evidence."""
    findings: list[Finding] = []
    with noting_unread(findings):
        for nic in nics:
            for problem in check_records(model, NicRecords.of(nic)):
                findings.append(replace(finding_of(problem, model.namespace), evidence=""))
    return findings
