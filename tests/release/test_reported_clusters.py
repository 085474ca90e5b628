"""Saved clusters with faults from public reports: each command names the object at fault."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from tests.support.folders import FIXTURES

SNAPSHOTS = FIXTURES / "saved" / "reported.tar.xz"


@pytest.mark.parametrize(
    ("name", "command", "wanted"),
    [
        ("port-in-no-group", "status", "vm1"),
        ("service-without-its-vip", "status", "kube-dns"),
        ("port-without-a-pod", "whois 10.16.0.77", "gone-5x7kq"),
        ("egress-gateway-without-policy", "trace default/client 198.51.100.7 icmp", "way-out"),
        ("subnet-never-deleted", "status", "old-net"),
        ("namespace-names-a-gone-subnet", "status", "gone-net"),
        ("image-with-a-digest", "status", "v1.15.10"),
    ],
)
def test_the_first_lines_have_the_answer(
    name: str, command: str, wanted: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with tarfile.open(SNAPSHOTS) as archive:
        snapshot = archive.extractfile(f"{name}.kosnap")
        assert snapshot is not None
        (tmp_path / "a.kosnap").write_bytes(snapshot.read())
    main(["--snapshot", str(tmp_path / "a.kosnap"), *command.split()])
    out = capsys.readouterr().out
    # The lab's own routes cut pods off from DNS. That is critical, so it precedes the first warning.
    first_warning = out.partition(" WARNING ")[2].partition("\n")[0]
    assert wanted in "".join([*out.splitlines()[:4], first_warning])
    assert "5e" * 20 not in out
