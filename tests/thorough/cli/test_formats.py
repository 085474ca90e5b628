"""``-o`` and ``-A`` work as in kubectl."""

import json
import re
from collections import Counter
from pathlib import Path

import pytest
import yaml
from prometheus_client.parser import text_string_to_metric_families

from ko_tui.cli.entry import main
from tests.support.folders import ROOT

Capture = pytest.CaptureFixture[str]


def run(capsys: Capture, line: str) -> tuple[int, str]:
    return main(line.split()), capsys.readouterr().out


def test_yaml_and_json_have_the_same_content(capsys: Capture) -> None:
    as_json = run(capsys, "--demo -o json whois 10.16.0.11")[1]
    as_yaml = run(capsys, "--demo whois 10.16.0.11 -oyaml")[1]
    assert as_yaml.startswith("schema:")
    assert yaml.safe_load(as_yaml) == json.loads(as_json)


def test_all_namespaces_overrides_the_namespace(capsys: Capture) -> None:
    output = run(capsys, "--demo pods -n prod -A -l role=client -o json")[1]
    assert [row["namespace"] for row in json.loads(output)["pods"]] == ["default"]


def test_each_finding_is_a_metric(capsys: Capture) -> None:
    findings = json.loads(run(capsys, "--demo status -o json")[1])["findings"]
    status, output = run(capsys, "--demo status -o prometheus")
    metrics = {family.name: family.samples for family in text_string_to_metric_families(output)}
    counts = {
        (sample.labels["key"], sample.labels["object"]): sample.value for sample in metrics["ko_tui_findings"]
    }
    assert counts == Counter((finding["key"], finding["object"]) for finding in findings)
    assert metrics["ko_tui_status"][0].value == status > 0
    alerts = (ROOT / "deploy/alerts.yaml").read_text()
    assert set(re.findall(r"ko_tui_\w+", alerts)) == metrics.keys()


def test_a_failed_check_is_a_metric_too(capsys: Capture, tmp_path: Path) -> None:
    status, output = run(capsys, f"--kubeconfig {tmp_path}/missing status -o prometheus")
    assert status == 3
    assert "\nko_tui_status 3.0\n" in output
