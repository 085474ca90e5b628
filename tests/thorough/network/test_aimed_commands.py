"""Each command in a text of the shell, of JSON or of MCP names the cluster that it is about."""

import json
import shlex

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import to_json
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.cli.entry import main
from ko_tui.cli.mcp.call import call_tool
from ko_tui.cli.mcp.shared_session import SharedSession
from ko_tui.texts.i18n import set_cluster_flags, tr
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import ROOT
from tests.support.problem_examples import Example, all_examples
from tests.support.texts import english_templates
from tests.support.unaimed_commands import unaimed_commands
from tests.unit.network.questions import check_its_subject
from tests.unit.outputs.commands import TEXT_ONLY, WIDE, WITH_JSON

_WITHOUT_CLUSTER = ("config --defaults",)  # the template of a file
_QUOTING = (WITH_JSON["explain-trace"],)  # its input has commands, which must stay as they are
_LINES = [
    *(line for line in (WITH_JSON | TEXT_ONLY | WIDE).values() if line not in _WITHOUT_CLUSTER),
    *(f"{line} --json" for line in WITH_JSON.values() if line not in _QUOTING),
]


def printed(line: str, capsys: pytest.CaptureFixture[str]) -> str:
    main(["--demo", *shlex.split(line)])
    return "\n".join(capsys.readouterr())


@pytest.mark.sample(cases=6)
@pytest.mark.parametrize("line", _LINES)
def test_a_command_on_the_demo(
    line: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(ROOT)
    assert unaimed_commands(printed(line, capsys)) == []


@pytest.mark.parametrize("language", ["en", "zh"])
def test_the_fix_in_the_status_is_for_the_live_cluster(
    language: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for line in ("status -o wide", "status --json"):
        output = printed(f"--lang {language} {line}", capsys)
        assert "ko-tui --context LIVE_CLUSTER --allow-write" in output
        assert unaimed_commands(output) == []


@pytest.mark.sample(cases=10)
@pytest.mark.parametrize("example", all_examples(), ids=str)
def test_the_finding_of_a_problem(cluster: ChangedCluster, example: Example) -> None:
    set_cluster_flags(SessionOptions(context="prod").add_cluster_flags)
    example.change(cluster)
    problems = check_its_subject(Model(cluster.session), example).problems
    findings = [finding_of(problem, "kube-system") for problem in problems]
    assert unaimed_commands(json.dumps(to_json(findings))) == []


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("example", all_examples(), ids=str)
def test_an_example(
    cluster: ChangedCluster,
    example: Example,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    example.change(cluster)
    monkeypatch.setattr("ko_tui.cli.cluster.open_session", lambda _: cluster.session)
    monkeypatch.setattr(cluster.session, "close", lambda: None)
    lines = ["status -o wide", "status --json"]
    lines += [f"why {example.pod}", f"why {example.pod} --json"] if example.pod else []
    lines += [f"trace {example.connection} {option}" for option in ("-v", "--json") if example.connection]
    assert [command for line in lines for command in unaimed_commands(printed(line, capsys))] == []


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("tool", "arguments"),
    [
        ("status", {}),
        ("pods", {}),
        ("drops", {}),
        ("changes", {}),
        ("why", {"pod": "vpc2/tenant-b"}),
        ("whois", {"text": "10.16.0.11"}),
        ("trace", {"source": "vpc2/tenant-a", "destination": "vpc2/tenant-b"}),
        ("why_not", {"source": "default/server", "destination": "prod/api", "port": 80}),
        (
            "explain",
            {"text": "2026-01-12T06:26:04.213Z|00033|chassis|INFO|Need to specify an encap type and ip"},
        ),
    ],
)
def test_an_mcp_tool(tool: str, arguments: dict[str, object]) -> None:
    answer = call_tool(tool, arguments, SharedSession(SessionOptions(demo=True)), Cancel())
    assert not answer.is_error
    assert unaimed_commands(json.dumps(answer.content)) == []


def test_every_template() -> None:
    set_cluster_flags(SessionOptions(context="prod").add_cluster_flags)
    assert [command for text in english_templates() for command in unaimed_commands(tr(text))] == []


def test_a_correction(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--context", "prod", "snapshot", "new.kosnap"]) == 2
    assert "ko-tui --context prod snapshot save new.kosnap" in capsys.readouterr().err
