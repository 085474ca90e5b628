"""No output and no file has a key of a node."""

import zipfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qs

import pytest

from ko_tui.backend.access.guard.batch import split_batch
from tests.lab.command_line import CommandLine
from tests.support.audit_log import audited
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


@pytest.mark.taped
def test_a_pre_shared_key_is_not_shown(with_keys: RunningLab, line: CommandLine) -> None:
    for read in READS:
        shown = line(with_keys, "vsctl", WORKER, *read.split()).out
        assert "***" in shown and "hunter" not in shown, read


def commands(lab: RunningLab) -> int:
    sent = (parse_qs(record.query)["command"] for record in lab.audit if record.path.endswith("/exec"))
    return sum(len(split_batch(argv[4:])) or 1 for argv in sent)  # after timeout(1)


def test_a_snapshot_has_no_key_and_its_commands_are_in_the_audit_log(
    with_keys: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    before = commands(with_keys)
    assert line(with_keys, "snapshot", "save", str(tmp_path / "lab.kosnap")).status == 0
    written = audited(line)
    assert len(written) == commands(with_keys) - before > 20
    assert {entry["decision"] for entry in written} == {"allowed"}
    ran = [" ".join(entry["argv"]) for entry in written]
    for words in ("nice gzip", "ovsdb-client --timeout=30 query", "ovs-vsctl --version", "dump-flows"):
        assert any(words in argv for argv in ran), words
    with zipfile.ZipFile(tmp_path / "lab.kosnap") as archive:
        saved = b"".join(map(archive.read, archive.namelist()))
    assert b"psk=***" in saved and b"hunter" not in saved
