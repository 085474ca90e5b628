"""Trace one connection of a block before and after a change, and keep the connections for which that stands."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.paths.reach.changed_flows import FlowChanges
from ko_tui.backend.paths.reach.endpoint_sets import EndpointSets
from ko_tui.backend.paths.reach.network_state import NetworkState, Traffic
from ko_tui.backend.paths.reach.pair_blocks import BlockDivider, PairBlock, Side, tables_passed
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.port_masks import set_bits

_Follow = Callable[[PairBlock, Sequence[Step]], None]


class Outcomes(NamedTuple):
    """The texts of a connection's ConnectionOutcome in two states."""

    before: str
    after: str


class BlockTracer:
    """Simulates blocks in two states. ``classes`` has the set of the equivalent endpoints for each number.

    ``simulated`` counts the blocks. ``disputed`` has the traced pairs whose outcome in ``witness`` is not that in
    ``before``.
    """

    def __init__(
        self,
        before: NetworkState,
        after: NetworkState,
        witness: NetworkState | None,
        changes: FlowChanges,
        sets: EndpointSets,
        classes: Mapping[int, int],
    ) -> None:
        self.simulated = 0
        self.disputed: dict[tuple[str, str], None] = {}
        self._before = before
        self._after = after
        self._witness = witness
        self._sets = sets
        self._classes = classes
        states = filter(None, (before, after, witness))
        self._dividers = {state: BlockDivider(state.simulator.index, sets) for state in states}
        self._only_flows = changes.only_flows
        self._changed_tables = {(flow.datapath, flow.pipeline, flow.table) for flow in changes.flows}

    def trace(self, block: PairBlock) -> Outcomes:
        """Return the outcomes of a block's traced connection, and cut off all connections that may have others."""
        self.simulated += 1
        is_unchanged = self._only_flows

        def follow_before(part: PairBlock, steps: Sequence[Step]) -> None:
            nonlocal is_unchanged
            self._dividers[self._before].follow(part, steps)
            is_unchanged = is_unchanged and bool(steps) and self._hits_same_flows(part, steps)

        before = self._outcome(self._before, block, follow_before)
        if self._witness is not None and self._outcome_in(self._witness, block) != before:
            self.disputed[block.source.endpoint.short_key, block.destination.endpoint.short_key] = None
        return Outcomes(before, before if is_unchanged else self._outcome_in(self._after, block))

    def _outcome_in(self, state: NetworkState, block: PairBlock) -> str:
        return self._outcome(state, block, self._dividers[state].follow)

    def _outcome(self, state: NetworkState, block: PairBlock, follow: _Follow) -> str:
        ports = block.traffic[0]
        traffic = Traffic(ports.family, ports.protocol, ports.low)
        alike = partial(self._alike_backends, block, follow)
        outcome = state.outcome(block.source.endpoint, block.destination.endpoint, traffic, alike)
        if outcome.steps is not None:
            follow(block, outcome.steps)
        return outcome.text

    def _alike_backends(
        self,
        block: PairBlock,
        follow: _Follow,
        backend: Endpoint,
        steps: Sequence[Step],
        others: Sequence[Endpoint],
    ) -> Sequence[Endpoint]:
        """Divide the sources of a block by their connections to a backend. Return the ``others`` that are alike."""
        backends = self._sets.with_ports(pod.lsp for pod in (backend, *others))
        for hairpin in set_bits(backends & block.source.members):
            block.divide(block.source, 1 << hairpin)
        number = self._sets.port_numbers.get(backend.lsp, block.source.number)
        if number == block.source.number:
            follow(block, steps)
            return ()
        peers = Side(backends & self._classes[number] & ~block.source.members, number, self._sets)
        part = PairBlock(Side(block.source.members, block.source.number, self._sets), peers, block.traffic)
        follow(part, steps)
        block.divide(block.source, part.source.members)
        return self._sets.members(peers.members)

    def _hits_same_flows(self, block: PairBlock, steps: Sequence[Step]) -> bool:
        """Return whether these steps hit the same flows after the change. If so, the rest of the block does."""
        old_index = self._before.simulator.index
        new_index = self._after.simulator.index
        for step, table in tables_passed(steps):
            if (step.datapath.uuid, step.pipeline, table) not in self._changed_tables:
                continue
            datapath = new_index.southbound.datapaths.get(step.datapath.uuid)
            old = old_index.stage(step.datapath, step.pipeline, table).lookup(step.state)
            new = datapath and new_index.stage(datapath, step.pipeline, table).lookup(step.state)
            if not old or not new or (old.match, old.actions_text) != (new.match, new.actions_text):
                return False
            self._dividers[self._after].divide_in(block, step, table, new.priority)
        return True
