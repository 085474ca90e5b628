"""A part with a correct checksum and invalid content gets an error that names the file and the part."""

import gzip
import hashlib
import io
import json
import zipfile
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.archive import (
    FORMAT,
    SavedObjects,
    SavedRun,
    SnapshotManifest,
    write_archive,
)
from ko_tui.backend.access.snapshot.source import demo_path, open_snapshot
from ko_tui.backend.access.source import PODS, PodRef, SnapshotError
from ko_tui.cli.entry import main
from ko_tui.ovn.linux.netlink import parse_nft_tables
from ko_tui.ovn.ovsdb.history import read_history
from ko_tui.ovn.ovsdb.records import DatabaseFileError

COLUMNS = {
    "match": {"type": "string"},
    "ports": {"type": {"key": "uuid", "min": 0, "max": "unlimited"}},
    "options": {"type": {"key": "string", "value": "string", "min": 0, "max": "unlimited"}},
}
ROW: Any = {"ACL": {"a": {}}}


def database(*transactions: Any, name: str = "OVN_Northbound") -> bytes:
    schema = {"name": name, "tables": {"ACL": {"columns": COLUMNS}}}
    bodies = (json.dumps(record).encode() + b"\n" for record in (schema, *transactions))
    return b"".join(
        f"OVSDB JSON {len(body)} {hashlib.sha1(body).hexdigest()}\n".encode() + body for body in bodies
    )


def save(folder: Path, member: str, content: bytes, command: str = "", taken_at: str = "2026-01-01") -> Path:
    path = folder / "bad.kosnap"
    with write_archive(path) as writer:
        writer.add(member, content)
        if command:
            writer.runs.append(SavedRun("ns", "pod", "main", tuple(command.split()), 0, member))
        if member.startswith("objects/"):
            writer.objects.append(SavedObjects("", "v1", "pods", member=member))
        writer.finish(SnapshotManifest(FORMAT, taken_at))
    return path


OUTPUTS = {
    "iptables-nft-save -c": b"*filter\n:INPUT ACCEPT [0:0]\n",
    "nsenter --net=/var/run/netns/a ip6tables-nft-save -c": b"rubbish\n",
    "ip -4 rule show": b"first: from all lookup main\n",
    "ip -4 route show table all": b"default via 10.16",
    "ip -j route get 10.16.0.1": b"[7]\n",
    "ip -6 route show table all": b"999.1/77 via x\n",
    "ovs-ofctl --no-names dump-flows br-int": b"\n",
    "ovn-appctl -t ovn-controller connection-status": b"\xff",
    "ovn-appctl -t ovn-northd status": b"Sta",
    "ip -4 netconf": b"rubbish\n",
    "tc -s qdisc show": b"rubbish\n",
    "nft -j list table ip t": b'{"nftables": [',
    "ovs-vsctl --format=json list Interface": b"[]\n",
    "ovs-ofctl dump-aggregate br-int": b"flow_count=" + b"9" * 400,
    "nice gzip -c /etc/ovn/ovnnb_db.db": gzip.compress(bytes(2 << 20)),
}


@pytest.mark.parametrize("command", OUTPUTS)
def test_a_damaged_output_is_named(command: str, tmp_path: Path) -> None:
    path = save(tmp_path, "exec/1.out", OUTPUTS[command], command)
    with (
        closing(open_snapshot(path)) as source,
        pytest.raises(SnapshotError, match=r"bad.kosnap.*exec/1.out.*again"),
    ):
        source.exec(PodRef("ns", "pod", "main"), command.split())


DATABASES = {
    "truncated": database(ROW, ROW)[:-3],
    "no rows": database(),
    "other schema": database(ROW, name="OVN_Southbound"),
    "unknown column": database({"ACL": {"a": {"priority": 5}}}),
    "scalar": database({"ACL": {"a": {"match": 5}}}),
    "no value": database({"ACL": {"a": {"match": ["set", []]}}}),
    "set": database({"ACL": {"a": {"ports": ["set", [["uuid", []]]]}}}),
    "map": database({"ACL": {"a": {"options": ["map", [["name", 5]]]}}}),
}


@pytest.mark.parametrize("name", DATABASES)
def test_a_damaged_database_is_named(name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["snapshot", "show", str(save(tmp_path, "db/nb.db", DATABASES[name]))]) == 2
    assert "bad.kosnap: db/nb.db" in capsys.readouterr().err


@pytest.mark.parametrize("transaction", [5, {"_date": "x"}, {"_date": 10**18}, {"ACL": 5}, {"ACL": {"a": 5}}])
def test_a_damaged_log_is_named(transaction: Any) -> None:
    with pytest.raises(DatabaseFileError, match=r"nb\.db"):
        read_history(io.BytesIO(database(ROW, transaction)), "nb.db")


def test_a_damaged_object_does_not_count_as_absent(tmp_path: Path) -> None:
    path = save(tmp_path, "objects/1.json", b"[5]")
    with (
        closing(open_snapshot(path)) as source,
        pytest.raises(SnapshotError, match=r"objects/1.json \(pods\)"),
    ):
        source.get(PODS, "default", "client")


@pytest.mark.parametrize("taken_at", ["yesterday", "0001-01-01T00:00:00Z"])
def test_an_invalid_time_is_named(taken_at: str, tmp_path: Path) -> None:
    with pytest.raises(SnapshotError, match="taken_at"):
        open_snapshot(save(tmp_path, "db/nb.db", b"", taken_at=taken_at))


def test_a_truncated_list_of_tables_does_not_count_as_empty() -> None:
    with pytest.raises(ValueError, match="GETTABLE"):
        parse_nft_tables("3c00\n")


def test_a_comment_with_a_line_break_is_not_damage(tmp_path: Path) -> None:
    rules = (
        b'*filter\n:INPUT ACCEPT [0:0]\n[0:0] -A INPUT -m comment --comment "one\ntwo \\"" -j DROP\nCOMMIT\n'
    )
    assert main(["snapshot", "show", str(save(tmp_path, "exec/1.out", rules, "iptables-nft-save -c"))]) == 0


def damaged_demo(folder: Path, word: str) -> Path:
    """Return a copy of the demo in which each command with this word has printed rubbish."""
    path = folder / "bad.kosnap"
    with zipfile.ZipFile(demo_path()) as demo, zipfile.ZipFile(path, "w") as copy:
        manifest = json.loads(demo.read("manifest.json"))
        damaged = {run.get("out") for run in manifest["runs"] if word in run["argv"]}
        for name in manifest["members"]:
            content = b"rubbish" if name in damaged else demo.read(name)
            manifest["members"][name] = {"size": len(content), "sha256": hashlib.sha256(content).hexdigest()}
            copy.writestr(name, content)
        copy.writestr("manifest.json", json.dumps(manifest))
    return path


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("word", "command"),
    [
        ("dump-flows", "drops"),
        ("python3", "snapshot show"),
        ("netconf", "snapshot save {folder}/copy.kosnap --redact"),
        ("--format=json", "status --json"),
        ("ovn-northd", "status --json"),
    ],
)
def test_damage_is_not_blamed_on_the_cluster(
    word: str, command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--snapshot", str(damaged_demo(tmp_path, word)), *command.format(folder=tmp_path).split()])
    printed = "".join(capsys.readouterr())
    assert "bad.kosnap: exec/" in printed
    assert "chassis.silent" not in printed and "node.unreached" not in printed
