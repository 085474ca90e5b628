"""Whether a capture is complete, by how tcpdump ended."""

import pytest

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.packets.capture import _missed_packets
from ko_tui.backend.model.packets.errors import CaptureFailed

LISTENING = "tcpdump: listening on any\n"
STATISTICS = "17 packets captured\n20 packets received by filter\n3 packets dropped by kernel\n"


def ended(status: int, stderr: str) -> CommandRun:
    return CommandRun(("tcpdump",), PodRef("kube-system", "ovs-ovn-a"), stderr=stderr, exit_code=status)


def test_a_capture_that_is_killed_after_its_statistics_is_complete() -> None:
    assert _missed_packets(ended(137, LISTENING + STATISTICS)) == 3


@pytest.mark.parametrize(("status", "stderr"), [(137, LISTENING), (1, LISTENING + STATISTICS)])
def test_a_capture_that_is_killed_earlier_or_ends_with_an_error_has_failed(status: int, stderr: str) -> None:
    with pytest.raises(CaptureFailed, match=f"status {status}"):
        _missed_packets(ended(status, stderr))
