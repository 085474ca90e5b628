"""The rule for the faults of single objects."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.finding import Finding
from ko_tui.backend.status.faults import affected_objects, fault_name, merge_faults
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.services import EMPTY_SERVICE


def check_faults(health: Health) -> Iterator[Finding]:
    """Yield one finding for each key and case of the faults, without those of nodes that are not ready anyway."""
    groups: dict[tuple[str, str], list[Finding]] = {}
    for fault in health.faults:
        if fault.key != EMPTY_SERVICE and affected_objects(fault).isdisjoint(health.not_ready):
            groups.setdefault((fault.key, fault.facts["case"]), []).append(fault)
    for key in sorted(groups):
        yield merge_faults(sorted(groups[key], key=fault_name))
