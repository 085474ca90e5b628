"""what-if on this machine's stock ovn-northd, for a cluster whose flows are those of Kube-OVN's build."""

from __future__ import annotations

import json
import lzma
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.archive import Archive, write_archive
from ko_tui.cli.entry import main
from tests.support.prerequisites import needs_ovn
from tests.support.recordings import FOLDER

STOCK = FOLDER / "real-v1.16.2.kosnap"
PATCHED_FLOWS = FOLDER / "real-v1.16.2-patched-sb.db.xz"
"""The southbound database that Kube-OVN's build of ovn-northd 25.03 computed from that snapshot."""
WITHOUT_DEFAULT_ROUTE = "{kind: Vpc, metadata: {name: ten-a}, spec: {staticRoutes: []}}"
LOSING = [["tenant-a/a1", "0.0.0.0/0"], ["tenant-a/a2", "0.0.0.0/0"]]

pytestmark = needs_ovn


@pytest.fixture
def patched(tmp_path: Path) -> Path:
    stock = Archive(STOCK)
    with write_archive(tmp_path / "patched.kosnap") as writer:
        writer.objects, writer.runs = list(stock.manifest.objects), list(stock.manifest.runs)
        for name in stock.manifest.members:
            writer.add(
                name, lzma.decompress(PATCHED_FLOWS.read_bytes()) if name == "db/sb.db" else stock.read(name)
            )
        writer.finish(stock.manifest)
    return tmp_path / "patched.kosnap"


def what_if(snapshot: Path, capsys: pytest.CaptureFixture[str]) -> tuple[int, Any]:
    status = main([f"--snapshot={snapshot}", "what-if", "--json", f"--manifests={WITHOUT_DEFAULT_ROUTE}"])
    return status, json.loads(capsys.readouterr().out)


@pytest.mark.slow
def test_source_routes_are_ranked_as_in_the_cluster(
    patched: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    status, result = what_if(patched, capsys)
    pairs = [
        [*effect["sources"], *effect["destinations"]]
        for effect in result["effects"]
        if effect["effect"] == "lost"
    ]
    assert (status, sorted(pairs)) == (1, LOSING)
    assert [finding["key"] for finding in result["findings"]] == ["what_if.affected"]


def test_a_difference_that_is_not_corrected_is_reported(
    patched: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.commands.what_if.database_copy.with_kube_ovn_ranking", lambda flows: flows
    )
    status, result = what_if(patched, capsys)
    (finding,) = result["findings"]
    assert (status, result["ok"], finding["key"]) == (3, None, "what_if.other_flows")
    assert sorted(finding["facts"]["pairs"]) == LOSING


@pytest.mark.slow
def test_a_cluster_with_a_stock_northd_gets_both_answers(capsys: pytest.CaptureFixture[str]) -> None:
    status, result = what_if(STOCK, capsys)
    (finding,) = result["findings"]
    assert (status, result["effects"], finding["key"]) == (3, [], "what_if.stock_northd")
    assert finding["facts"]["pairs"] == LOSING


@pytest.mark.slow
def test_a_change_for_one_endpoint_of_a_service_is_not_disputed(capsys: pytest.CaptureFixture[str]) -> None:
    manifest = Path(__file__).parents[3] / "docs" / "examples" / "vpc.yaml"
    main(["--demo", "what-if", "--json", str(manifest)])
    result = json.loads(capsys.readouterr().out)
    assert any("svc/default/web" in effect["destinations"] for effect in result["effects"])
    assert "what_if.other_flows" not in [finding["key"] for finding in result["findings"]]
