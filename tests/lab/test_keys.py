"""No output and no file has a key of a node."""

from __future__ import annotations

import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.command_line import CommandLine
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER

pytestmark = pytest.mark.lab
KEYS = {"word": "hunter", "phrase": r'"hunter, \"hunter\"} x=hunter\\"'}
READS = (
    "show",
    "list Interface",
    "--bare list Interface",
    "--format=json list Interface",
    "--format=json --pretty list Interface",
    "--oneline get Interface phrase options",
    "--format=csv list Interface",
    "--format=html --data=json list Interface",
    "get Interface phrase options",
    "get Interface phrase options:psk",
)


@pytest.fixture
def with_keys(running_lab: RunningLab) -> Iterator[RunningLab]:
    node = running_lab.cluster.node_place(WORKER)
    for name, key in KEYS.items():
        node.run(
            "ovs-vsctl", "add-port", "br-int", name, "--", "set", "Interface", name, f"options:psk={key}"
        )
    yield running_lab
    for name in KEYS:
        node.run("ovs-vsctl", "del-port", name)


def test_a_pre_shared_key_is_not_shown(with_keys: RunningLab, line: CommandLine) -> None:
    for read in READS:
        shown = line(with_keys, "vsctl", WORKER, *read.split()).out
        assert "***" in shown and "hunter" not in shown, read


def test_a_pre_shared_key_is_not_saved(with_keys: RunningLab, line: CommandLine, tmp_path: Path) -> None:
    file = tmp_path / "cluster.kosnap"
    line(with_keys, "snapshot", "save", str(file))
    with zipfile.ZipFile(file) as archive:
        saved = b"".join(map(archive.read, archive.namelist()))
    assert b"psk=***" in saved and b"hunter" not in saved
