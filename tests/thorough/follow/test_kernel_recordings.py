"""``follow`` on what it read from a real kernel, with each fault and healthy connection of ``make faults KERNEL=1``."""

import pytest

from ko_tui.backend.commands.follow.query import follow_result
from ko_tui.backend.commands.trace.query import TraceQuery
from tests.support.faults.kernel_table import FAULTS, HEALTHY
from tests.support.faults.making import Fault, found, problem
from tests.support.faults.recording import Recording
from tests.support.faults.replay import ReplayedSource, replayed_session

# What explains the table of counts.
ALSO_SHOWN = {
    "an accepted VPN route takes the replies to a node": "eth0, tailscale0 (tunnel)",
    "the network loses a fifth of an upload": "merged in transit",
}


@pytest.mark.sample(cases=30)
@pytest.mark.parametrize("fault", [*FAULTS, *HEALTHY], ids=lambda fault: fault.name)
def test_recorded_run(fault: Fault) -> None:
    recording = Recording.load(fault.name)
    source = ReplayedSource(recording)
    with replayed_session(source, recording) as session:
        paths, text = found(session, fault)
    assert follow_result(paths).ok is (not fault.cause), text
    assert not problem(fault, paths, text), f"Requests that the recording lacks: {sorted(source.unrecorded)}"
    assert ALSO_SHOWN.get(fault.name, "") in text


def test_a_trace_fails_on_the_full_table_of_a_real_kernel() -> None:
    recording = Recording.load("the conntrack table of a node is full")
    with replayed_session(ReplayedSource(recording), recording) as session:
        report = TraceQuery(("default/client", "default/web-0", "tcp", "8080"), ovn_only=True).run(session)
    assert (report.ok, report.reason) == (False, "node.conntrack_full")
