"""An OvnFip for a pod is distributed: packets from outside enter on the pod's node, not on the gateway node."""

import pytest

from ko_tui.cli.entry import main
from tests.support.recordings import FOLDER


def test_a_request_from_outside_arrives_at_the_pod(capsys: pytest.CaptureFixture[str]) -> None:
    main(
        [f"--snapshot={FOLDER / 'real-v1.16.2.kosnap'}", "trace", "198.51.100.7", "tenant-a/a1", "tcp", "80"]
    )
    output = capsys.readouterr().out
    assert "ten-a-net" in output and "ls_in_l2_unknown" not in output
