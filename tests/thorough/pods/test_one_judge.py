"""In each recorded cluster, each cell of ``pods`` has the outcome of the trace that Enter opens on it."""

from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from tests.support.folders import FIXTURES


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("path", sorted(FIXTURES.rglob("*.kosnap")), ids=lambda path: path.stem)
def test_a_cell_has_the_outcome_of_its_trace(path: Path) -> None:
    differences = []
    with closing(open_session(SessionOptions(snapshot=str(path)))) as cluster:
        for row in Pods().run(cluster).pods:
            for cell in (cell for cell in row.cells.cells.values() if cell.packet):
                source = find_endpoint(cluster, row.key, "")
                if source.vlan and cell.outcome is Outcome.NOT_CHECKED:  # only a trace sends an ARP request
                    continue
                request = cell.request(source)
                words = (row.key, request.destination, request.protocol, str(request.dst_port or ""))
                trace = TraceQuery(tuple(filter(None, words)), ovn_only=True, json=True).run(cluster)
                if cell.outcome is not trace.outcome:
                    differences.append(f"{' '.join(words)}: {cell.outcome}, {cell.text}; {trace.headline}")
    assert not differences, "\n".join(differences)
