"""Files that several threads or processes write to."""

import tarfile
from pathlib import Path

from ko_tui.backend.commands.ko.log.archive import LogArchive
from ko_tui.widgets.input_history import InputHistory


def test_a_name_from_a_cluster_leads_out_of_no_archive(tmp_path: Path) -> None:
    with LogArchive(tmp_path / "logs.tar.gz") as archive:
        archive.add("../../node/x/../log", b"")
        archive.finish()
    with tarfile.open(tmp_path / "logs.tar.gz") as file:
        assert file.getnames() == ["node/x/log"]


def test_the_same_trace_in_two_clusters_is_kept_for_both(tmp_path: Path) -> None:
    history = InputHistory("traces", directory=tmp_path)
    for cluster in ("a", "b", "a"):
        history.add("default/client -> 10.96.0.1:443 tcp", cluster=cluster)
    assert [entry["cluster"] for entry in history.entries()] == ["b", "a"]
