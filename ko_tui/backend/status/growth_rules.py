"""Rules for tables that are large or grow fast, and for frequent elections."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.clock import format_duration
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.trends import HealthTrends

MAX_MAC_BINDINGS = 20_000
MAX_LOGICAL_FLOWS = 1_000_000
# A table grows fast if it has grown both by this factor and by this many rows.
GROWTH_FACTOR = 1.5
GROWTH_ROWS = {"mac_bindings": 1_000, "logical_flows": 10_000}
MANY_ELECTIONS = 3


def check_table_sizes(health: Health) -> Iterator[Finding]:
    """Yield a finding for too many MAC bindings, and for too many logical flows."""
    if (health.mac_bindings or 0) > MAX_MAC_BINDINGS:
        yield make_finding("growth.mac_binding", number=health.mac_bindings, limit=MAX_MAC_BINDINGS)
    if (health.logical_flows or 0) > MAX_LOGICAL_FLOWS:
        case = "estimated" if health.flows_estimated else ""
        yield make_finding("growth.logical_flow", case, number=health.logical_flows, limit=MAX_LOGICAL_FLOWS)


def check_growth(health: Health, trends: HealthTrends) -> Iterator[Finding]:
    """Yield the tables that have grown fast since the first sample."""
    for name, min_rows in GROWTH_ROWS.items():
        trend = trends.trend(name)
        if trend is None or trend.last < trend.first * GROWTH_FACTOR or trend.last - trend.first < min_rows:
            continue
        yield make_finding(
            f"growth.{name}_fast",
            "estimated" if name == "logical_flows" and health.flows_estimated else "",
            more=trend.last - trend.first,
            seconds=format_duration(trend.seconds),
            first=trend.first,
            last=trend.last,
        )


def check_elections(health: Health, trends: HealthTrends) -> Iterator[Finding]:
    """Yield the databases that have had many elections since the first sample."""
    for database in health.members:
        terms = trends.trend(f"{database}_term")
        if terms is not None and terms.rises >= MANY_ELECTIONS:
            yield make_finding(
                "raft.elections",
                elections=terms.rises,
                database=database.upper(),
                seconds=format_duration(terms.seconds),
                first=terms.first,
                last=terms.last,
            )
