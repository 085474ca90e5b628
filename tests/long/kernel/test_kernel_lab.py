"""A sample of ``make faults KERNEL=1``: the lab starts in QEMU, and the answers hold under a real kernel."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.faults.__main__ import main

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
SAMPLE = (
    "the tunnel device is down",
    "MTU black hole at the first write",
    "an upload in packets larger than the MTU",
)


def test_a_sample_of_the_kernel_faults(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    main(["--kernel", *SAMPLE])
    output = capsys.readouterr().out
    assert output.endswith(f"{len(SAMPLE)} of {len(SAMPLE)} right\n"), output
