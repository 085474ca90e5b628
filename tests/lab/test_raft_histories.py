"""The data that a restore prepares equals ``ovsdb-client dump``, after random histories of real servers."""

from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from ko_tui.backend.commands.ko.database.restore.member_files import examine, restorable_data
from ko_tui.ovn.ovsdb.file import load
from ko_tui.ovn.ovsdb.writer import standalone_file
from tests.support.lab.places import run
from tests.support.lab.raft import NAME, Server, dump_file, play_random_history, raft_cluster


def dump_prepared(content: bytes, file: Path) -> list[object]:
    examined = examine("member", content, NAME)
    assert not examined.maybe_uncommitted
    database = restorable_data(examined, content)
    file.write_bytes(b"".join(standalone_file(database)))
    run("ovsdb-tool", "compact", str(file))
    assert not database.differences(load(file))
    return dump_file(file)


def dump_converted(server: Server) -> list[object] | None:
    """Return the dump of what ``cluster-to-standalone`` makes of a member's file; None if it fails."""
    file = server.file.with_suffix(".converted")
    if run("ovsdb-tool", "cluster-to-standalone", str(file), str(server.file), check=False).returncode:
        return None
    return dump_file(file)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("seed", range(50))
def test_prepared_data_equals_dump(
    seed: int, tmp_path_factory: pytest.TempPathFactory, record_property: Callable[[str, object], None]
) -> None:
    folder = tmp_path_factory.mktemp("raft")  # short enough for sockets
    with raft_cluster(folder) as cluster:
        play_random_history(cluster, Random(seed))
        served = cluster.leader().dump()
        backup = cluster.leader().client("backup").encode()
    for content in (backup, *(server.file.read_bytes() for server in cluster.servers)):
        assert dump_prepared(content, folder / "prepared.db") == served
    # With --junitxml, this shows how many histories are hard enough to matter.
    record_property(
        "wrong_by_ovsdb_tool", sum(dump_converted(server) != served for server in cluster.servers)
    )
