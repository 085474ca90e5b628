"""The plan and the result of a trace, and of the same packet's trace through the nodes' OpenFlow."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.trace.request import OUTPUT_FORMS, Engine, TraceRequest
from ko_tui.errors import ClusterError
from ko_tui.i18n import N_
from ko_tui.ovn.packet import Packet, split_port

if TYPE_CHECKING:
    from ko_tui.ovn.explain.model import ExplainedTrace
    from ko_tui.ovn.simulate.flow_index import Step as SimulatedStep
    from ko_tui.ovn.simulate.packet_state import Tracker
from ko_tui.backend.trace.ofproto_model import DatapathTrace

QUICK_MS = 3000.0  # the longest run of ovn-trace that is followed by others unasked


class FieldReason(Struct, frozen=True):
    """Why a part of the packet is what it is: ``field`` as shown (``dst MAC``), ``value``, ``why`` a sentence."""

    field: str
    value: str
    why: str


class TracePlan(Struct, frozen=True):
    """A request resolved against the cluster: the packet and the commands that will trace it."""

    request: TraceRequest
    packet: Packet
    source: Endpoint
    destination: Endpoint
    reasons: tuple[FieldReason, ...] = ()
    warnings: tuple[str, ...] = ()
    commands: tuple[CommandRun, ...] = ()  # what ran to resolve it
    lb_dst: str = ""  # --lb-dst
    # With --lb-dst, ovn-trace rewrites the packet before the load balancer. The simulator can show the real path.
    through_balancer: bool = False
    next_hop_replies: bool = False  # assume a MAC binding where there is none; only the simulator can

    @property
    def ovn_trace(self) -> tuple[str, ...]:
        """Return the command of ovn-trace(8) for the packet."""
        views = self.request.views
        select_id = self.request.select_id
        # Without an option ovn-trace prints a detailed trace, which is always needed here.
        options = [f"--{view}" for view in OUTPUT_FORMS if views and (view == "detailed" or view in views)]
        options += (f"--ct={state}" for state in self.packet.ct)
        options += [f"--lb-dst={self.lb_dst}"] if self.lb_dst else []
        options += [f"--select-id={select_id}"] if select_id else []
        return ("ovn-trace", *options, *filter(None, [self.packet.datapath]), self.packet.microflow())


class ServiceEndpoint(Struct, frozen=True):
    """An endpoint that a load balancer can pick. ``responds`` is None if it was not traced."""

    address: str  # with its port
    pod: str = ""  # namespace/name, if known
    responds: bool | None = None
    is_sender: bool = False


class TraceResult(Struct, frozen=True):
    """A finished trace with its explanation and everything that ran for it."""

    plan: TracePlan
    explained: ExplainedTrace
    commands: tuple[CommandRun, ...]
    duration_ms: float
    engine: Engine = "ovn-trace"
    printed: str = ""  # by ovn-trace, in the views of the request
    differences: tuple[str, ...] = ()  # engine "both": where the two disagree
    datapath: DatapathTrace | None = None  # the same packet through the nodes' OpenFlow, if traced
    return_path: ReturnPath | None = None  # the reply, if traced
    cluster: str = ""  # context or file of the other cluster, if traced there
    connections: Tracker | None = None  # that the packet left in conntrack, where that was simulated
    steps: tuple[Sequence[SimulatedStep], ...] = ()  # the tables visited, of each simulation that was made
    balanced: Sequence[str] = ()  # the endpoints of a Service with session affinity
    continued: Continuation | None = None  # in another cluster, or behind a NAT gateway
    choices: tuple[ServiceEndpoint, ...] = ()  # of a Service with several endpoints

    def shown_endpoint(self, choices: Sequence[ServiceEndpoint]) -> ServiceEndpoint | None:
        """Return the one of the ``choices`` that the traced packet goes to; None if it was lost before."""
        address = self.explained.last_packet.get(f"ip{self.plan.packet.family}.dst")
        address = split_port(self.plan.lb_dst)[0] or address
        return next((choice for choice in choices if split_port(choice.address)[0] == address), None)

    @property
    def is_cheap(self) -> bool:
        """Whether related packets, such as the reply, may be traced unasked.

        Each run of ovn-trace costs the database leader as much as this one did. The simulator costs it nothing.
        """
        return self.engine == "local" or self.duration_ms < QUICK_MS

    @property
    def parts(self) -> tuple[TraceResult, ...]:
        """The trace, and its continuation."""
        return (self, self.continued.result) if self.continued is not None else (self,)

    @property
    def works(self) -> bool | None:
        """Whether the packet arrives, and its reply where that was traced; None when the trace does not tell."""
        whole = self.whole
        if whole.verdict in ("delivered", "left", "replied"):
            return not (self.return_path and self.return_path.why)
        # Whether a next hop responds is not known, unless a route for other destinations is to blame.
        blamed = whole.cause_object is not None and self.plan.destination.kind != "address"
        return None if whole.verdict == "unknown" or (whole.verdict == "controller" and not blamed) else False

    @property
    def whole(self) -> ExplainedTrace:
        """The explanation of the whole way, with the continuation after the trace."""
        here = self.explained
        if self.continued is None:
            return here
        there = self.continued.result.explained
        elsewhere = self.continued.result.cluster != self.cluster
        # The first node there is that of the gateway on this side.
        own = here.nodes if here.nodes[-1:] == there.nodes[:1] else (*here.nodes, *there.nodes[:1])
        return replace(
            there,
            headline=self.continued.headline,
            why="",
            cause_object=None if elsewhere else there.cause_object,
            stages=[*here.stages, *there.stages],
            # Both have the port where it goes on, and the transit switch.
            hops=[*here.hops, *there.hops[2 if elsewhere else 1 :]],
            notes=[*here.notes, *there.notes],
            nodes=(*_named(own, self.cluster), *_named(there.nodes[1:], self.continued.result.cluster)),
            version=here.version,
        )


def _named(nodes: Sequence[str], cluster: str) -> list[str]:
    """Return nodes with the name of their cluster, if it is another one."""
    return [f"{cluster}: {node}" if cluster else node for node in nodes]


class Continuation(Struct, frozen=True):
    """The trace of the same packet in another cluster, or where a NAT gateway sent it back into its VPC.

    ``headline`` tells the whole way.
    """

    headline: str
    result: TraceResult


class ReturnPath(Struct, frozen=True):
    """The trace of a packet's reply. ``why`` it does not come back is the end of a sentence, "" when it does."""

    result: TraceResult
    why: str


class TraceFailed(ClusterError):
    """ovn-trace did not give a trace."""

    title = N_("ovn-trace gave no trace")
