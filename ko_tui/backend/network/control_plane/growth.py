"""Check for tables that are large or grow fast, and for frequent elections.

The checks are facts, since their counts change often and their results do not.
"""

from collections.abc import Hashable, Iterable, Sequence
from typing import Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.trends import Trend
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.central import logical_flow_count, mac_binding_count
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Layer, Problem, Subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import known_members
from ko_tui.backend.network.control_plane.raft_state import leads
from ko_tui.backend.network.control_plane.subject import Central, Tables
from ko_tui.texts.i18n import N_, format_duration

MAX_MAC_BINDINGS = 20_000
MAX_LOGICAL_FLOWS = 1_000_000
# A table grows fast if it has grown both by this factor and by this many rows.
GROWTH_FACTOR = 1.5
MORE_MAC_BINDINGS = 1_000
MORE_LOGICAL_FLOWS = 10_000
MANY_ELECTIONS = 3
COMPACTION_SECONDS = 600
"""The least time between automatic compactions of a member (ovsdb-server(1)). A leader first transfers leadership."""


class ManyMacBindings(Problem, frozen=True):
    key = "growth.mac_binding"
    layer = Layer.SIDE_EFFECTS
    title = N_("{number} learned MAC bindings")
    evidence = N_("more than {limit}")
    impact = N_("Each creates flows on every node; ovn-controller slows down.")
    advice = N_("Set mac_binding_age_threshold on the routers that learn them.")
    number: int
    limit: int


class ManyFlows(Problem, frozen=True):
    key = "growth.logical_flow"
    layer = Layer.SIDE_EFFECTS
    severity = Severity.INFO
    title = N_("{number} logical flows")
    evidence = N_("more than {limit}")
    impact = N_("ovn-northd and ovn-controller are slow to process each change.")
    advice = N_("To see the number for each datapath, open Flows (press 4 in the UI).")
    number: int
    limit: int


class ManyFlowsEstimated(ManyFlows, frozen=True):
    title = N_("Up to {number} logical flows")
    advice = N_(
        "To count them by datapath, run ko-tui sbctl count-flows. That blocks the SB leader for seconds."
    )


class Growth(Problem, frozen=True):
    evidence = N_("rose from {first:.0f} to {last:.0f}")
    impact = N_("Each change goes to every node; ovn-northd and ovn-controller fall behind.")
    advice = N_(
        "To find the datapath that is growing, open Flows (press 4 in the UI). Then check recent deployments."
    )
    first: float
    last: float
    more: float
    seconds: str
    rises: int
    database: str

    @property
    def group(self) -> Hashable:
        return self

    @classmethod
    def of(cls, subject: Subject, trend: Trend, database: str = "") -> Self:
        more = trend.last - trend.first
        return cls(
            subject, trend.first, trend.last, more, format_duration(trend.seconds), trend.rises, database
        )


class MacBindingsGrow(Growth, frozen=True):
    key = "growth.mac_bindings_fast"
    layer = Layer.SIDE_EFFECTS
    title = N_("{more:.0f} more learned MAC bindings within {seconds}")


class FlowsGrow(Growth, frozen=True):
    key = "growth.logical_flows_fast"
    layer = Layer.SIDE_EFFECTS
    title = N_("Up to {more:.0f} more logical flows within {seconds}")
    advice = ManyFlowsEstimated.advice


class Elections(Growth, frozen=True):
    key = "raft.elections"
    layer = Layer.RAFT
    title = N_("{rises} unexpected elections of {database} within {seconds}")
    evidence = N_("term rose from {first:.0f} to {last:.0f}")
    impact = N_("Clients are disconnected each time, and writes are delayed.")
    advice = N_(
        "Check the disks and the load of the ovn-central nodes; a longer election timer may be needed."
    )


def leader_term(members: Iterable[RaftMember]) -> int | None:
    """Return the term of the leader, or None. A member that is cut off raises its own without any election."""
    return max((member.status.term for member in filter(leads, members)), default=None)


def transferred_term(members: Iterable[RaftMember]) -> int | None:
    """Return the term of the leader if the previous one transferred leadership to it, else 0; None without a leader."""
    leaders = [(member.status.term, member.status.election_reason) for member in filter(leads, members)]
    term, reason = max(leaders, default=(None, ""))
    return term if term is None or reason == "leadership_transfer" else 0


@Tables.check
@fact("MAC bindings")
def check_mac_bindings(model: Model, tables: Tables) -> Sequence[Problem]:
    """Check the number of MAC bindings, and its growth since the first status of the session."""
    count = mac_binding_count(model)
    problems: list[Problem] = (
        [ManyMacBindings(tables, count, MAX_MAC_BINDINGS)] if count > MAX_MAC_BINDINGS else []
    )
    if (trend := model.cluster.trends.trend("mac_bindings", count)) and _is_fast(trend, MORE_MAC_BINDINGS):
        problems.append(MacBindingsGrow.of(tables, trend))
    return problems


@Tables.check
@fact("logical flows")
def check_logical_flows(model: Model, tables: Tables) -> Sequence[Problem]:
    """Check the number of logical flows, and its growth since the first status of the session."""
    count = logical_flow_count(model) or 0
    variant = ManyFlowsEstimated if model.cluster.live else ManyFlows
    problems: list[Problem] = [variant(tables, count, MAX_LOGICAL_FLOWS)] if count > MAX_LOGICAL_FLOWS else []
    if (trend := model.cluster.trends.trend("logical_flows", count)) and _is_fast(trend, MORE_LOGICAL_FLOWS):
        problems.append(FlowsGrow.of(tables, trend))
    return problems


def _is_fast(trend: Trend, min_rows: int) -> bool:
    return trend.last >= max(trend.first * GROWTH_FACTOR, trend.first + min_rows)


@Central.check
@fact("components")
def check_elections(model: Model, central: Central) -> Sequence[Problem]:
    """Check that the databases have had few elections since the first status of the session, besides compactions."""
    problems = []
    for database, members in known_members(model).items():
        terms = model.cluster.trends.trend(f"{database}_term", leader_term(members))
        transfers = model.cluster.trends.trend(f"{database}_transfer", transferred_term(members))
        if terms and transfers:
            compactions = len(members) * int(1 + transfers.seconds / COMPACTION_SECONDS)
            terms = replace(terms, rises=terms.rises - min(transfers.rises, compactions))
        if terms and terms.rises >= MANY_ELECTIONS:
            problems.append(Elections.of(central, terms, database.upper()))
    return problems
