"""``ko-tui trace`` on saved databases, as a person runs it."""

import io
import json
from pathlib import Path
from typing import Any

import pytest

from ko_tui.cli.entry import main
from tests.support.recorded_traces import asked, member

VERSION = "25.03.3"


@pytest.fixture(scope="module")
def backup(tmp_path_factory: pytest.TempPathFactory) -> Path:
    file = tmp_path_factory.mktemp("db") / "ovnsb.db"
    file.write_bytes(member(VERSION, "ovnsb.db"))
    return file


def recorded(name: str) -> dict[str, Any]:
    runs = map(json.loads, member(VERSION, "traces.jsonl").splitlines())
    return next(run for run in runs if run["id"] == name)


def arguments(backup: Path, run: dict[str, Any]) -> list[str]:
    datapath, microflow, options = asked(run["argv"])
    words = ["trace", "--snapshot", str(backup), "--microflow", microflow]
    words += ["--datapath", datapath] if datapath else []
    return words + [word for state in options.ct for word in ("--ct", state)]


def test_the_exact_text_and_a_delivered_packet_gives_0(
    backup: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = recorded("trace-pod-pod-same-node-icmp")
    assert main([*arguments(backup, run), "--raw"]) == 0
    assert capsys.readouterr().out == run["stdout"]


def test_a_drop_gives_1_and_says_why(backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run = recorded("trace-acl-np-ingress-drop")
    assert main([*arguments(backup, run), "--why-not"]) == 1
    out = capsys.readouterr().out
    assert "needs tcp.dst == 8080, not 9090" in out


def test_a_wrong_microflow_is_a_usage_error(backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["trace", "--snapshot", str(backup), "--microflow", "nonsense"]) == 2
    assert "nonsense is not a field of this OVN version" in capsys.readouterr().err


def test_an_empty_microflow_is_a_microflow(backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["trace", "--snapshot", str(backup), "--microflow", "", "--raw"]) == 2
    assert capsys.readouterr().out.startswith("error parsing flow: a constant is missing at the end")


@pytest.mark.parametrize("backend", ["nowhere", "10.0.0.1:99999"])
def test_a_wrong_backend_is_refused(backup: Path, backend: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["trace", "--snapshot", str(backup), "--microflow", "ip4", "--lb-dst", backend]) == 2
    assert f"Invalid address: {backend}." in capsys.readouterr().err


def test_a_batch_goes_on_after_errors(
    backup: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    good, dropped = recorded("trace-pod-pod-same-node-icmp"), recorded("trace-acl-np-ingress-drop")
    requests: list[Any] = []
    for run in (good, dropped):
        datapath, microflow, options = asked(run["argv"])
        requests.append({"datapath": datapath, "microflow": microflow, "ct": list(options.ct)})
    requests += [
        {"datapath": "nowhere", "microflow": "ip4"},
        {"microflow": 5},
        {**requests[0], "ct": ["bad"]},
        {**requests[0], "select_id": "x"},
        [],
    ]
    lines = [json.dumps(r) for r in requests] + ["{", "", json.dumps(requests[0])]
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO("\n".join([*lines, ""]).encode())))
    assert main(["trace", "--snapshot", str(backup), "--batch", "-"]) == 1
    answers = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert [a["verdict"] for a in answers] == [
        "delivered",
        "dropped",
        *["error"] * 6,
        "delivered",
    ]
    assert answers[0]["text"] == good["stdout"] == answers[-1]["text"]
    assert answers[0]["ms"] > 0
    assert answers[2]["error"] == 'unknown datapath "nowhere"'
    assert answers[2]["text"] == 'unknown datapath "nowhere"\n'  # what ovn-trace prints


def test_a_snapshot_is_shown(backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["snapshot", "show", str(backup)]) == 0
    assert "Logical_Flow" in capsys.readouterr().out
