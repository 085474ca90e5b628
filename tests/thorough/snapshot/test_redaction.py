"""Whole snapshots before and after redaction: no private word or address stays, and every verdict does."""

import gzip
import io
import itertools
import json
import shlex
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import astuple, replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.recorded import ConnectionKey, RecordedConnection, RecordedLookup
from ko_tui.backend.access.snapshot.archive import (
    FORMAT,
    Archive,
    SavedObjects,
    SaveFailure,
    SnapshotManifest,
    write_archive,
)
from ko_tui.backend.access.snapshot.source import open_snapshot
from ko_tui.backend.commands.snapshot.save import SAVED_KINDS
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.cli.entry import main
from ko_tui.ovn.demo import DEMO
from ko_tui.ovn.linux.netlink import parse_dormant_tables, parse_nft_tables, with_only_names
from ko_tui.ovn.ovsdb.records import records
from ko_tui.ovn.ovsdb.writer import file_record, standalone_file
from ko_tui.util.files import state_path
from tests.support.changed_model import changed_model
from tests.support.folders import ROOT
from tests.support.recordings import FOLDER, RELEASES, load_recordings
from tests.support.redaction import PLANTED, all_text, leaks, redact, translated, verdicts
from tests.support.replay.states import SettledState, settled_states
from tests.support.saved import uncached
from tests.unit.outputs.commands import TEXT_ONLY, WIDE, WITH_JSON

SNAPSHOTS = sorted(FOLDER.parent.rglob("*.kosnap"))
LINES = {name: f"{line} --json" for name, line in WITH_JSON.items()} | TEXT_ONLY | WIDE


class Planter:
    """Adds a unique word to every string, and a field with such words to every object and map."""

    def __init__(self) -> None:
        self._numbers = itertools.count()

    def word(self) -> str:
        return PLANTED + "".join("ghijklmnop"[int(digit)] for digit in str(next(self._numbers)))

    def in_json(self, value: Any) -> Any:
        match value:
            case str():
                return f"{value} {self.word()}"
            case ["uuid", str()]:
                return value
            case ["set", list(atoms)]:
                return ["set", self.in_json(atoms)]
            case ["map", list(pairs)]:
                return [
                    "map",
                    [*([key, self.in_json(item)] for key, item in pairs), [self.word(), self.word()]],
                ]
            case list():
                return [self.in_json(item) for item in value]
            case dict():
                return {key: self.in_json(item) for key, item in value.items()} | {self.word(): self.word()}
        return value

    def in_transaction(self, transaction: dict[str, Any]) -> None:
        for table in (rows for name, rows in transaction.items() if not name.startswith("_")):
            for row in filter(None, table.values()):
                row.update({column: self.in_json(cell) for column, cell in row.items()})
        transaction["_comment"] = f"{self.word()}: {self.word()}"

    def in_database(self, content: bytes) -> bytes:
        parts = []
        for number, (magic, body) in enumerate(records(io.BytesIO(content), "db")):
            record = json.loads(body)
            if magic == "CLUSTER":
                _, rows = record.get("data") or record.get("prev_data") or (None, None)
                self.in_transaction(rows or {})
                record["comment"] = self.word()
            elif number:
                self.in_transaction(record)
            parts += file_record([msgspec.json.encode(record)], magic)
        return b"".join(parts)

    def in_line(self, line: str) -> str:
        if not line.startswith('{"data":'):
            return self.in_json(line)
        table = json.loads(line)
        return json.dumps(table | {"data": self.in_json(table["data"])})

    def in_member(self, name: str, content: bytes) -> bytes:
        if content.startswith(b"\x1f\x8b"):
            return gzip.compress(self.in_database(gzip.decompress(content)))
        if name.startswith("db/"):
            return self.in_database(content)
        if name.startswith("objects/"):
            return msgspec.json.encode(self.in_json(json.loads(content)))
        return "\n".join(map(self.in_line, content.decode().splitlines())).encode()

    def in_connection(self, connection: RecordedConnection) -> RecordedConnection:
        packets = connection.packets
        if packets.probe:
            capture = replace(packets.capture, notes=("",))
            probe = replace(packets.probe, capture=capture, lookup=RecordedLookup("", True, ""))
            packets = replace(packets, probe=probe, capture=capture)
        return self.in_record(replace(connection, packets=packets))

    def in_record(self, value: Any) -> Any:
        """Plant words in all texts, except those whose form is checked when the file is opened."""
        match value:
            case ConnectionKey():  # its texts have no spaces
                parts = map(self.in_json, astuple(value))
                return ConnectionKey(
                    *("/".join(part.split()) if isinstance(part, str) else part for part in parts)
                )
            case msgspec.Struct():
                names = set(value.__struct_fields__) - {"at", "result"}
                return replace(
                    value, **{name: self.in_record(getattr(value, name)) for name in sorted(names)}
                )
            case tuple():
                return tuple(map(self.in_record, value))
            case dict():
                return {key: self.in_record(item) for key, item in value.items()}
        return self.in_json(value)

    def in_snapshot(self, source: Path, target: Path) -> None:
        with closing(Archive(source)) as archive, write_archive(target) as writer:
            manifest = archive.manifest
            for name in manifest.members:
                writer.add(name, self.in_member(name, archive.read(name)))
            writer.objects = [replace(kind, reason=self.word()) for kind in manifest.objects]
            writer.runs = [replace(run, pod=self.word(), namespace=self.word()) for run in manifest.runs]
            writer.failed = [SaveFailure(self.word(), self.word())]
            origin = {field: self.word() for field in ("cluster", "server", "user", "namespace")}
            writer.finish(
                replace(manifest, **origin, connections=tuple(map(self.in_connection, manifest.connections)))
            )


def test_no_planted_word_or_address_stays(tmp_path: Path) -> None:
    planted = tmp_path / "planted.kosnap"
    Planter().in_snapshot(DEMO, planted)
    redact(planted, tmp_path / "redacted.kosnap")
    assert all_text(planted).count(PLANTED) > 40_000
    assert leaks(planted, tmp_path / "redacted.kosnap") == []


def test_the_search_for_leaks_finds_other_notations() -> None:
    assert {"203.0.113.10", "0xcb00710a", "0xfd00001000160000"} <= set(leaks(DEMO, DEMO))


@pytest.fixture(scope="module")
def redacted_demo(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Any]:
    file = tmp_path_factory.mktemp("redacted") / "demo.kosnap"
    replacements = redact(DEMO, file)
    return file, replacements


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", LINES)
def test_every_command_gives_the_same_verdicts(
    name: str, redacted_demo: tuple[Path, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    file, replacements = redacted_demo
    line = translated(LINES[name], replacements)
    monkeypatch.chdir(ROOT)
    assert verdicts(file, shlex.split(line)) == verdicts(DEMO, shlex.split(LINES[name]))


def replays(file: Path, every: int) -> list[Any]:
    facts = []
    with closing(Cluster(open_snapshot(file))) as cluster:
        for key, connection in list(cluster.source.recorded.items())[::every]:
            query = TraceQuery((key.client, key.target, key.protocol), probe=bool(connection.packets.probe))
            trace = query.run(cluster).trace
            assert trace.works is connection.works
            steps = [(step.part, step.effect) for step in trace.explained.steps]
            counts = [(point.kind, point.requests, point.replies) for point in trace.counts]
            facts.append((trace.outcome, trace.diagnosis.reason_key, steps, counts, trace.attempt))
    return facts


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("every", [4, pytest.param(1, marks=pytest.mark.long)])
def test_recorded_connections_replay_alike(every: int, redacted_demo: tuple[Path, Any]) -> None:
    assert replays(redacted_demo[0], every) == replays(DEMO, every) != []


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("original", SNAPSHOTS, ids=lambda path: path.stem)
def test_other_clusters_keep_their_verdicts_and_lose_their_addresses(original: Path, tmp_path: Path) -> None:
    redacted = tmp_path / "redacted.kosnap"
    redact(original, redacted)
    assert leaks(original, redacted) == []
    for command in ("status", "diagnose --all", "pods -A", "changes --all", "drops"):
        words = [*command.split(), "--json"]
        assert verdicts(redacted, words) == verdicts(original, words), command


def save_state(state: SettledState, path: Path) -> None:
    with write_archive(path) as writer:
        writer.add("db/nb.db", b"".join(standalone_file(state.northbound)))
        for number, kind in enumerate(SAVED_KINDS):
            member = writer.add(
                f"objects/{number}.json", msgspec.json.encode(state.objects.get(kind.plural, []))
            )
            writer.objects.append(
                SavedObjects(kind.group, kind.version, kind.plural, kind.namespaced, member)
            )
        writer.finish(SnapshotManifest(FORMAT, "2027-01-01T00:00:00Z", namespace="kube-system"))


@pytest.mark.sample(cases=1)
@pytest.mark.timeout(2400)
@pytest.mark.parametrize("cases", sorted(path.stem for path in (FOLDER / "cases").iterdir()))
def test_states_of_the_real_controller_keep_their_findings(cases: str, tmp_path: Path) -> None:
    original = tmp_path / "original.kosnap"
    redacted = tmp_path / "redacted.kosnap"
    differences = {}
    for seed, recording in enumerate(load_recordings(RELEASES[-1], cases)):
        save_state(settled_states(recording)[1], original)
        redact(original, redacted, seed)
        before, after = (verdicts(file, ["status", "--json"]) for file in (original, redacted))
        if before != after:
            differences[recording.case] = before - after, after - before
    assert differences == {}


def test_an_earlier_snapshot_is_redacted_and_its_replacements_stay_private(tmp_path: Path) -> None:
    folder = tmp_path / "shared"
    folder.mkdir()
    original = FOLDER / "installs" / "cilium.kosnap"
    main(["--snapshot", str(original), "snapshot", "save", str(folder / "public.kosnap"), "--redact"])
    [listing] = (state_path() / "redacted").iterdir()
    replacements = dict(line.split("\t") for line in listing.read_text().splitlines())
    assert [file.name for file in folder.iterdir()] == ["public.kosnap"]
    assert listing.stat().st_mode & 0o077 == 0
    assert f'"{replacements["10.96.0.1"]}"' in all_text(folder / "public.kosnap")
    assert '"10.96.0.1"' not in all_text(folder / "public.kosnap")


def test_a_member_that_cannot_be_redacted_leaves_no_file(tmp_path: Path) -> None:
    with write_archive(tmp_path / "odd.kosnap") as writer:
        writer.objects.append(SavedObjects("", "v1", "pods", member=writer.add("objects/1.json", b"[{")))
        writer.finish(SnapshotManifest(FORMAT, "2027-01-01T00:00:00Z"))
    target = tmp_path / "public.kosnap"
    assert (
        main(["--snapshot", str(tmp_path / "odd.kosnap"), "snapshot", "save", str(target), "--redact"]) == 2
    )
    assert not target.exists()


def test_the_original_is_never_replaced_by_its_redacted_copy(tmp_path: Path) -> None:
    file = tmp_path / "incident.kosnap"
    file.write_bytes(DEMO.read_bytes())
    assert main(["--snapshot", str(file), "snapshot", "save", str(file), "--redact", "--force"]) == 2
    assert file.read_bytes() == DEMO.read_bytes()


def test_options_without_an_effect_are_rejected(tmp_path: Path) -> None:
    target = tmp_path / "public.kosnap"
    assert main(["snapshot", "show", str(DEMO), "--redact"]) == 2
    assert main(["--demo", "snapshot", "save", str(target), "--redact", "--nodes", "kube-ovn-worker"]) == 2
    assert not target.exists()


def test_a_snapshot_with_an_altered_match_has_a_warning(tmp_path: Path) -> None:
    subnets = msgspec.json.encode([{"spec": {"acls": [{"match": "ip4.src[24..31] == 10"}]}}])
    with write_archive(tmp_path / "plain") as writer:
        writer.objects.append(
            SavedObjects("kubeovn.io", "v1", "subnets", member=writer.add("objects/1.json", subnets))
        )
        writer.finish(SnapshotManifest(FORMAT, "2027-01-01T00:00:00Z"))
    redact(tmp_path / "plain", tmp_path / "redacted")
    with closing(open_snapshot(tmp_path / "redacted")) as source:
        assert [warning.key for warning in source.info.warnings] == ["file.altered_match"]
        session = changed_model()
        uncached(session).info = source.info
    assert TraceQuery(("default/client", "default/server", "icmp")).run(session).ok is None


def test_a_dormant_table_stays_dormant() -> None:
    header = "24000000 000a 0200 00000000 00000000 02000000"
    line = bytes.fromhex(f"{header} 08000100 72617700 08000200 00000001").hex()
    redacted = with_only_names(line, str.upper)
    assert (parse_dormant_tables(redacted), parse_nft_tables(redacted)) == ([("ip", "RAW")], [])
