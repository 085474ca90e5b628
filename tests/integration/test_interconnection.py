"""The tests of ``tests/unit/trace/test_interconnection.py`` that start a process or open a socket."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from tests.support.interconnection import CONFIG, zones

__all__ = ["zones"]


def test_a_cluster_that_does_not_answer(
    zones: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    config = tmp_path / "config"
    config.write_text(json.dumps(CONFIG))
    monkeypatch.setenv("KUBECONFIG", str(config))
    words = ["--snapshot", f"{zones}/az1-sb.db", "trace", "-v", "client", "10.17.0.12", "tcp", "80"]
    assert main([*words, "--continue-in", "az2"]) == 3  # unknown
    said = capsys.readouterr().out
    assert "Not traced in cluster az2." in said and "127.0.0.1:1" in said and "L2 lookup" in said
    assert main([*words[:3], "--microflow", "tcp", "--continue-in", "az2"]) == 2
    assert "--microflow" in capsys.readouterr().err
    assert main([*words, "--continue-in", "az9"]) == 2
    assert "az9" in capsys.readouterr().err
