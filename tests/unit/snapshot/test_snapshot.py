"""Snapshots: saved from a real (scratch) OVN, opened again, and hostile files refused."""

import hashlib
import io
import json
import os
import zipfile
from pathlib import Path
from typing import Any

import msgspec
import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.archive import FORMAT, Archive, write_archive
from ko_tui.backend.access.snapshot.source import SnapshotSource, open_snapshot
from ko_tui.backend.access.source import PODS, SERVICES, NotInSnapshotError, SnapshotError
from ko_tui.backend.commands.ko.database.backup import backup
from ko_tui.backend.model.facts.daemon_logs import read_daemon_logs
from ko_tui.cli.entry import main
from ko_tui.errors import KoError, UsageError
from tests.support.recorded_traces import member
from tests.support.saved import MODEL_FILE, ON_MODEL


def test_a_database_file_alone_is_a_source(tmp_path: Path) -> None:
    file = tmp_path / "backup.db"
    file.write_bytes(member("25.03.3", "ovnsb.db"))
    source = open_snapshot(file)
    assert len(source.database("sb").table("Logical_Flow")) == 884
    with pytest.raises(NotInSnapshotError, match="northbound"):
        source.database("nb")
    with pytest.raises(NotInSnapshotError):
        source.list(SERVICES)


# -- files that are not to be trusted ---------------------------------------------------------------------------


def archive(
    content_of: dict[str, bytes],
    manifest: dict[str, Any] | None = None,
    kind: int = zipfile.ZIP_DEFLATED,
    **changes: Any,
) -> bytes:
    """A .kosnap of these members, with a right manifest unless ``changes`` say otherwise."""
    listed = {n: {"size": len(c), "sha256": hashlib.sha256(c).hexdigest()} for n, c in content_of.items()}
    whole = (
        {"format": FORMAT, "taken_at": "2026-01-01", "members": listed, **changes}
        if manifest is None
        else manifest
    )
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w", kind) as file:
        for name, content in content_of.items():
            file.writestr(name, content)
        file.writestr("manifest.json", json.dumps(whole))
    return stream.getvalue()


GOOD = {"db/sb.db": b"OVSDB ..."}


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize(
    ("content", "said"),
    [
        (b"PK\x03\x04 not really", "not a complete snapshot"),
        (archive(GOOD)[:-30], "not a complete snapshot"),
        (archive({"../../etc/passwd": b"x"}), "invalid name"),
        (archive({"/etc/passwd": b"x"}), "invalid name"),
        (archive({"db/sb.db": b"\0" * (8 << 20)}), "is too large when unpacked"),
        (archive(GOOD, members={}), "does not list"),
        (archive({}, members={"db/sb.db": {"size": 1, "sha256": ""}}), "is missing"),
        (archive(GOOD, members={"db/sb.db": {"size": 1, "sha256": ""}}), "wrong size"),
        (archive(GOOD, format="kosnap/99"), "saved by a newer version"),
        (archive(GOOD, manifest={"what": 1}), "its manifest is invalid"),
        (archive({}, runs=[{"namespace": "a", "pod": "b", "container": "", "argv": ["x"], "exit_code": 0,
                            "out": "exec/1.out"}]), "does not list"),
        (archive(GOOD, kind=zipfile.ZIP_BZIP2), "uses an unsupported compression method"),
        (b"rubbish", "neither a snapshot"),
        (b"", "neither a snapshot"),
    ],
    ids=range(14),  # an archive holds the time at which it was made, and two processes must name a test alike
)  # fmt: skip
def test_a_bad_file_is_refused(content: bytes, said: str, tmp_path: Path) -> None:
    file = tmp_path / "bad.kosnap"
    file.write_bytes(content)
    with pytest.raises(SnapshotError, match=said):
        open_snapshot(file)
    assert [p.name for p in tmp_path.iterdir()] == ["bad.kosnap"]


def test_a_wrong_checksum_is_found_when_the_member_is_read(tmp_path: Path) -> None:
    content = b"[]"
    listed = {"objects/1.json": {"size": len(content), "sha256": "0" * 64}}
    kinds = [{"group": "", "version": "v1", "plural": "pods", "member": "objects/1.json"}]
    file = tmp_path / "bad.kosnap"
    file.write_bytes(archive({"objects/1.json": content}, members=listed, objects=kinds))
    with pytest.raises(SnapshotError, match="checksum"):
        open_snapshot(file).list(PODS)


def test_the_status_of_a_damaged_southbound_database_is_unknown(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    model = Archive(Path(MODEL_FILE))
    members = {name: model.read(name) for name in model.manifest.members}
    members["db/sb.db"] = members["db/sb.db"][:1000]
    path = tmp_path / "damaged.kosnap"
    with write_archive(path) as writer:
        writer.objects, writer.runs = list(model.manifest.objects), list(model.manifest.runs)
        for name, content in members.items():
            writer.add(name, content)
        writer.finish(model.manifest)
    assert main(["--snapshot", str(path), "status"]) == 3
    assert "unknown" in capsys.readouterr().out


def test_two_members_of_one_name_are_refused(tmp_path: Path) -> None:
    file = tmp_path / "bad.kosnap"
    with zipfile.ZipFile(file, "w") as made, pytest.warns(UserWarning):
        made.writestr("db/sb.db", b"1")
        made.writestr("db/sb.db", b"2")
    with pytest.raises(SnapshotError, match="two members"):
        open_snapshot(file)


def test_a_missing_file_is_an_expected_error(tmp_path: Path) -> None:
    with pytest.raises(KoError, match="cannot be opened"):
        open_snapshot(tmp_path / "nothing.kosnap")


def test_force_replaces_files_only(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    assert main([ON_MODEL, "snapshot", "save", "--force", str(pipe)]) == 2
    with pytest.raises(UsageError, match="not a regular file"):
        backup(Cluster(open_snapshot(MODEL_FILE)), "nb", pipe, force=True)
    assert pipe.is_fifo()


def test_a_pipe_is_not_waited_for(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe.kosnap")
    with pytest.raises(SnapshotError, match="is a pipe"):
        open_snapshot(tmp_path / "pipe.kosnap")


def test_a_manifest_survives_encoding(tmp_path: Path) -> None:
    file = tmp_path / "empty.kosnap"
    file.write_bytes(archive({}, cluster="c", failed=[{"what": "db/sb.db", "reason": "no leader"}]))
    source = open_snapshot(file)
    assert isinstance(source, SnapshotSource)
    assert source.info.cluster == "c"
    with pytest.raises(NotInSnapshotError) as missing:
        source.database("sb")
    assert "no leader" in missing.value.next_step
    assert msgspec.json.encode(source.info) != b""


def test_what_was_not_saved_is_told_once_for_each_reason(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "part.kosnap"
    failed = [{"what": f"OpenFlow of n{number}", "reason": "no such container"} for number in range(9)]
    file.write_bytes(archive({}, cluster="c", failed=[*failed, {"what": "db/sb.db", "reason": "no leader"}]))
    assert main(["snapshot", "show", str(file)]) == 0
    told = [line.strip() for line in capsys.readouterr().out.splitlines() if "not saved" in line]
    first = ", ".join(f"OpenFlow of n{number}" for number in range(5))
    assert told == [f"not saved: {first} (and 4 more): no such container", "not saved: db/sb.db: no leader"]


def test_the_model_shows_why_a_port_has_no_node(capfd: pytest.CaptureFixture[str]) -> None:
    """The steps that Status names: the interface is not found, and the log has the reason."""
    find = [ON_MODEL, "vsctl", "kube-ovn-worker2", "find", "Interface"]
    assert main([*find, "external_ids:iface-id=tenant-b.vpc2"]) == 0
    assert capfd.readouterr().out.strip() == ""
    assert main([*find, "external_ids:iface-id=web-0.default"]) == 0
    assert capfd.readouterr().out.count("_uuid") == 1
    session = Cluster(open_snapshot(MODEL_FILE))
    logs = read_daemon_logs(session, "kube-ovn-worker2")
    session.close()
    released = next(line for line in logs["ovn-controller"] if "Releasing lport tenant-b.vpc2" in line.text)
    assert released.formatted().startswith("01:07:41 "), "when it happened, not when the runtime read it"


def test_saved_vsctl_accepts_hyphens_in_names(capsys: pytest.CaptureFixture[str]) -> None:
    vsctl = ["--demo", "vsctl", "kube-ovn-worker2"]
    assert main([*vsctl, "list", "open-vswitch"]) == 0
    assert "ovn-encap-ip" in capsys.readouterr().out
    assert main([*vsctl, "find", "interface", "external-ids:iface-id=node-kube-ovn-worker2"]) == 0
    assert "ovn0" in capsys.readouterr().out
