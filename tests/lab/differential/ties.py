"""Accept ovn-trace's choice among matching flows of one priority whose random UUIDs fall into one hash bucket.

Their order can depend on the server's memory (see ``ovsdb/order.py``). test_directed.py checks it where it does not.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from unittest.mock import patch

from ko_tui.ovn.simulate.flow_index import CompiledFlow
from ko_tui.ovn.simulate.simulator import Simulator


@contextmanager
def ties_as_in(real: str, simulator: Simulator) -> Iterator[None]:
    """Within the block, the simulator prefers a tied flow that is in the output of ovn-trace."""
    own_choice = simulator.index.first

    def first(flows: Sequence[CompiledFlow]) -> CompiledFlow:
        rank = min(flow.rank for flow in flows)
        printed = [flow for flow in flows if flow.rank == rank and f"uuid {flow.uuid[:8]}" in real]
        return own_choice(printed or flows)

    with patch.object(simulator.index, "first", first):
        yield
