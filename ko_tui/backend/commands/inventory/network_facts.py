"""What has been read about the network of each endpoint. ``port_states`` fills it in, and derives the states."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.model.crashes import (
    Crash,
)
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.state.port_bindings import PortBindings
from ko_tui.ovn.ovsdb.database import Table


class NetworkFacts(Struct):
    """What the states are derived from. None means "not read yet", or "could not be read" once ``complete`` is set."""

    bindings: PortBindings | None = None
    health: Health | None = None
    missing_steps: Mapping[str, Finding] = {}  # endpoint -> the first missing step to its network
    differences: Mapping[str, Sequence[Finding]] = {}  # endpoint or port -> its rows that differ
    connections: PodConnections = PodConnections()
    unreached: Mapping[str, Sequence[Finding]] = {}  # endpoint -> its failed connections
    unverified: Mapping[str, Finding] = {}  # endpoint -> its connections that OVN does not decide
    blocked: dict[str, Finding] = {}  # endpoint -> the policy that blocks connections to it
    traced: dict[str, str] = {}  # endpoint whose connections were traced -> the UID that it had
    visible: Sequence[str] = ()  # the endpoints to trace first; another thread may replace them
    complete: bool = False
    tracing_done: bool = False  # the connections were traced, or will not be
    trace_failed: bool = False  # the last attempt to trace them could not read the cluster
    trace_crashes: Sequence[Crash] = ()  # of the last traces
    traced_on: Sequence[object] = ()  # the endpoints and tables of the last trace
    pause_until: float = 0.0  # time.monotonic() before which they are not traced again
    endpoints: Sequence[Endpoint] = ()
    only: Collection[str] | None = None  # the keys of the endpoints whose states are needed; None for all
    nics: Sequence[Endpoint] = ()  # if all needed endpoints are of one pod: only what concerns it is read
    without_network: Sequence[Endpoint] = ()
    bindings_table: Table | None = None  # the source of the bindings, if the database is followed
    problems: Mapping[
        str, Sequence[Problem]
    ] = {}  # endpoint -> those of its NIC, and of what that depends on
    enters_pods: bool = False  # whether to look into the needed pods, if they are few
    is_past: bool = False  # an earlier time, of which only OVN's databases are known
    is_saved: bool = False
    is_stale: bool = False  # a copy of a database may lack the latest changes
    is_outdated: bool = False  # the flows or the endpoints have changed since the last traces
    read_at: dict[str, float] = {}  # when each of the three parts was last confirmed (clock.now)

    @property
    def crashes(self) -> list[Crash]:
        """The checks that crashed. Each may have missed a problem of any endpoint."""
        return [*(self.health.crashes if self.health else ()), *self.trace_crashes]

    def needs(self, key: str) -> bool:
        """Return whether the state of an endpoint is needed."""
        return self.only is None or key in self.only
