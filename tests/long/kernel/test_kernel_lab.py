"""A sample of ``make faults KERNEL=1``: the lab starts in QEMU, and the answers hold under a real kernel."""

from pathlib import Path

import pytest

from tests.support.faults import kernel_table
from tests.support.faults.__main__ import main

# QEMU has 2 GiB for the guest, and 512 MiB for translated code.
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800), pytest.mark.memory(gigabytes=4)]
SAMPLE = (
    "the tunnel device is down",
    "MTU black hole at the first write",
    "an upload in packets larger than the MTU",
)


def test_a_sample_of_the_kernel_faults(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert set(SAMPLE) <= {fault.name for fault in (*kernel_table.FAULTS, *kernel_table.HEALTHY)}
    assert main(["--kernel", *SAMPLE]) == 0
